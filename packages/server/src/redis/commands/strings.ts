// The Redis string commands, such as `GET`, `SET` and `MSET`. A command's *work* can run in two ways: `run` calls the
// node, and `onCopies` uses the in-memory working copies of a transaction's or script's keys. A copy has no `type` if
// its key does not exist. A command's number is its arity, as in Redis: -3 means at least three words.

import { mapWithPauses } from '@meridian/core/base/coroutine';
import type { KeyReadResult, PutValue, UpdateMutation } from '../../node/service/key-values.ts';
import type { Client } from '../client.ts';
import {
  atomicUpdateWork,
  type CommandWork,
  multiKeyWork,
  type PlainCommand,
  readKeyWork,
  updateKeyWork,
} from '../execution/work.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import type { WorkingCopy } from '../execution/working-copy.ts';
import type { Keyspace } from '../keyspace.ts';
import { LARGE_BYTES } from '../limits.ts';
import { tooLarge } from '../protocol/parser.ts';
import { type CommandReply, OK, RedisError, type Reply, type SingleReply } from '../protocol/replies.ts';
import { bytesToReply, parseKey, redisTypeOf, toStoredValue, wrongType } from '../protocol/values.ts';
import {
  type Command,
  type Commands,
  type KeyCommandPlanner,
  multiKeyCommand,
  singleKeyCommand,
  splitNamesAndValues,
  syntaxError,
} from './command.ts';
import { absoluteExpiryMs, EXPIRY_UNITS, type Expiry, type ExpiryUnit, parseExpiry, parseInt64 } from './numbers.ts';

export const STRING_COMMANDS: Commands = {
  get: singleKeyCommand('readonly', 2, (keyspace, key) => new GetWork(keyspace, key, true)),
  set: singleKeyCommand(
    'write',
    -3,
    (keyspace, key, args) => new SetWork(keyspace, key, args[0], parseSetOptions(args)),
  ),
  setex: singleKeyCommand(
    'write',
    4,
    (keyspace, key, [time, value]) => new SetWork(keyspace, key, value, { expiry: parseExpiry('setex', 'ex', time) }),
  ),
  psetex: singleKeyCommand(
    'write',
    4,
    (keyspace, key, [time, value]) => new SetWork(keyspace, key, value, { expiry: parseExpiry('psetex', 'px', time) }),
  ),
  setnx: singleKeyCommand(
    'write',
    3,
    (keyspace, key, [value]) => new SetWork(keyspace, key, value, { only: 'nx', returnsCount: true }),
  ),
  getset: singleKeyCommand(
    'write',
    3,
    (keyspace, key, [value]) => new SetWork(keyspace, key, value, { returnsOld: true }),
  ),
  getdel: singleKeyCommand('write', 2, (keyspace, key) =>
    updateKeyWork(keyspace, key, (copy) => {
      const text = copy.text();
      copy.delete();
      return text;
    }),
  ),
  getex: singleKeyCommand('write', -2, getAndExpire),
  mget: multiKeyCommand('readonly', (keys, client) => {
    const keyspace = client.keyspace();
    return multiKeyWork(client, {
      verb: 'read',
      keys,
      workOf: (key) => new GetWork(keyspace, key, false),
      combine: (values) => values,
    });
  }),
  mset: keyValuePairsCommand('mset', (keys, texts, client) => {
    const keyspace = client.keyspace();
    return multiKeyWork(client, {
      verb: 'write',
      keys,
      workOf: (key, at) => new SetWork(keyspace, key, texts[at] as string, NO_OPTIONS),
      combine: () => OK,
      runAtomically: () => setAll(keyspace, keys, texts),
    });
  }),
  msetnx: keyValuePairsCommand('msetnx', (keys, texts, client) =>
    atomicUpdateWork(client, keys, (copies) => {
      if (keys.some((key) => copies.forKey(key).type)) return 0;
      for (const [at, key] of keys.entries()) copies.forKey(key).setText(texts[at] as string);
      return 1;
    }),
  ),
  append: singleKeyCommand('write', 3, (keyspace, key, [suffix]) =>
    updateKeyWork(keyspace, key, (copy) => replaceText(copy, (copy.text() ?? '') + suffix)),
  ),
  strlen: singleKeyCommand('readonly', 2, (keyspace, key) => readKeyWork(keyspace, key, (copy) => copy.length)),
  getrange: singleKeyCommand('readonly', 4, getRange),
  substr: singleKeyCommand('readonly', 4, getRange),
  setrange: singleKeyCommand('write', 4, setRange),
};

/** A command whose arguments alternate between keys and their values. */
function keyValuePairsCommand(
  name: string,
  workOf: (keys: readonly string[], texts: readonly string[], client: Client) => CommandWork,
): Command {
  return {
    arity: -3,
    keyPositions: [1, -1, 2],
    effect: 'write',
    *plan(args, client) {
      const [names, texts] = splitNamesAndValues(name, args);
      const keys = yield* mapWithPauses(names, parseKey);
      for (const text of texts) checkLength(client.keyspace(), text);
      return workOf(keys, texts, client);
    },
  };
}

async function setAll(keyspace: Keyspace, keys: readonly string[], texts: readonly string[]): Promise<Reply> {
  const lastTexts = new Map(keys.map((key, at) => [key, texts[at] as string]));
  await keyspace.budget.withMemory((reserve) => {
    reserve(texts.reduce((sum, text) => sum + text.length, 0));
    return keyspace.writeAll(
      [...lastTexts].map(([key, text]) => ({ key, action: { kind: 'put', value: toStoredValue(text) } })),
    );
  });
  return OK;
}

/**
 * The work of a `GET`. A hash or set is an error if `rejectsOtherTypes`, and otherwise counts as no value, as in
 * `MGET`. This is a class because creating closures would cost a tenth of the time of a `GET`.
 */
class GetWork implements CommandWork, PlainCommand {
  readonly keys: readonly [string];
  readonly readOnlyKeyspace: Keyspace;
  /** A *plain* command maps to a single node operation (`action`), and so needs no working copy. */
  readonly plain: PlainCommand = this;
  readonly #rejectsOtherTypes: boolean;

  constructor(keyspace: Keyspace, key: string, rejectsOtherTypes: boolean) {
    this.keys = [key];
    this.readOnlyKeyspace = keyspace;
    this.#rejectsOtherTypes = rejectsOtherTypes;
  }

  run(): CommandReply {
    return this.readOnlyKeyspace.get(this.keys[0], (result) => this.replyTo(result));
  }

  onCopies(copies: WorkingCopies): Reply {
    const copy = copies.forKey(this.keys[0]);
    return this.#rejectsOtherTypes || copy.type === 'string' ? copy.text() : null;
  }

  action(): 'get' {
    return 'get';
  }

  replyTo({ values }: KeyReadResult): SingleReply {
    // Of a key's concurrent values, Redis clients see only the first.
    const winner = values[0];
    this.readOnlyKeyspace.frontEnd.statistics.countRead(winner !== undefined);
    if (winner && redisTypeOf(winner) === 'string') return bytesToReply(winner.body);
    if (winner && this.#rejectsOtherTypes) throw wrongType();
    return null;
  }
}

interface SetOptions {
  /** Set the key only if it does not exist (`nx`), or only if it does (`xx`). */
  only?: 'nx' | 'xx';
  returnsOld?: boolean;
  /** `SETNX` replies with 0 or 1. */
  returnsCount?: boolean;
  keepsTtl?: boolean;
  /** Without this or `keepsTtl`, the value gets its namespace's default TTL. */
  expiry?: Expiry;
}

const NO_OPTIONS: Readonly<SetOptions> = {};

/** `words` starts with the value. */
function parseSetOptions(words: readonly string[]): SetOptions {
  if (words.length === 1) return NO_OPTIONS;
  const options: SetOptions = {};
  let ttl: TtlOption | undefined;
  for (let at = 1; at < words.length; at++) {
    const word = (words[at] as string).toLowerCase();
    if ((word === 'nx' || word === 'xx') && (options.only ?? word) === word) options.only = word;
    else if (word === 'get') options.returnsOld = true;
    else ttl = parseTtlOption(ttl, word, word === 'keepttl' ? null : words[++at]);
  }
  if (ttl?.unit) options.expiry = parseExpiry('set', ttl.unit, ttl.time);
  else if (ttl) options.keepsTtl = true;
  return options;
}

/** An option that specifies a TTL. `KEEPTTL` and `PERSIST` have no unit. */
type TtlOption = { readonly unit: ExpiryUnit; readonly time: string } | { readonly unit: undefined };

/**
 * As in Redis, an option may be repeated, and only its last occurrence counts. `time` is `null` for an option without an argument.
 * @throws RedisError
 */
function parseTtlOption(earlierTtl: TtlOption | undefined, word: string, time: string | null | undefined): TtlOption {
  const ttl = time === null ? { unit: undefined } : time !== undefined && isUnit(word) && { unit: word, time };
  if (!ttl || (earlierTtl && earlierTtl.unit !== ttl.unit)) throw syntaxError();
  return ttl;
}

function isUnit(word: string): word is ExpiryUnit {
  return Object.hasOwn(EXPIRY_UNITS, word);
}

function checkLength({ frontEnd }: Keyspace, text: string): void {
  if (text.length > frontEnd.limits.valueBytesMax) throw tooLarge('A value', frontEnd.limits.valueBytesMax);
}

/** A `SET` in any of its forms. It is a class for the same reason as `GetWork`. */
class SetWork implements CommandWork, PlainCommand {
  readonly keys: readonly [string];
  readonly plain: PlainCommand | undefined;
  readonly #keyspace: Keyspace;
  readonly #text: string;
  readonly #options: SetOptions;

  constructor(keyspace: Keyspace, key: string, text: string, options: SetOptions) {
    checkLength(keyspace, text);
    this.keys = [key];
    this.#keyspace = keyspace;
    this.#text = text;
    this.#options = options;
    this.plain = this.#needsRead || options.only || options.expiry?.isAbsolute ? undefined : this;
  }

  run(): CommandReply {
    const keyspace = this.#keyspace;
    const { expiry } = this.#options;
    // The node rejects a put whose value has already expired, and the expiry may pass while the put waits. So a value
    // that expires soon is written as a read-modify-write.
    const expiresSoon = expiry?.isAbsolute && expiry.ms <= keyspace.nowMs() + keyspace.options.timeoutMs;
    if (this.#needsRead || expiresSoon) return keyspace.update(this.keys[0], (copy) => this.#applyToCopy(copy));
    if (this.#text.length < LARGE_BYTES) return this.#write();
    return keyspace.budget.withMemory((reserve) => {
      reserve(this.#text.length);
      return this.#write();
    });
  }

  onCopies(copies: WorkingCopies): Reply {
    return this.#applyToCopy(copies.forKey(this.keys[0]));
  }

  action(): UpdateMutation {
    return { kind: 'put', value: this.#value() };
  }

  replyTo(): SingleReply {
    return OK;
  }

  get #needsRead(): boolean {
    const { only, returnsOld = false, keepsTtl = false } = this.#options;
    return only === 'xx' || returnsOld || keepsTtl;
  }

  #applyToCopy(copy: WorkingCopy): Reply {
    const { only, returnsOld, keepsTtl, expiry } = this.#options;
    // `NX` prevents the write if the key exists, and `XX` if it does not.
    const isSet = only !== (copy.type ? 'nx' : 'xx');
    const reply = returnsOld ? copy.text() : this.#replyForOutcome(isSet);
    if (!isSet) return reply;
    if (!keepsTtl) copy.delete();
    copy.setText(this.#text);
    if (expiry) copy.expire(absoluteExpiryMs(expiry, copy.nowMs), expiry.isAbsolute);
    return reply;
  }

  #write(): Promise<Reply> {
    if (this.#options.only)
      return this.#keyspace.create(this.keys[0], this.#value()).then((isSet) => this.#replyForOutcome(isSet));
    return this.#keyspace.put(this.keys[0], this.#value()).then(() => OK);
  }

  #value(): PutValue {
    const { body, contentType } = toStoredValue(this.#text);
    const { expiry } = this.#options;
    return expiry?.isAbsolute
      ? { body, contentType, expiresAtMs: expiry.ms }
      : { body, contentType, ttlSeconds: expiry && expiry.ms / 1_000 };
  }

  #replyForOutcome(isSet: boolean): SingleReply {
    if (this.#options.returnsCount) return Number(isSet);
    return isSet ? OK : null;
  }
}

function getAndExpire(...[keyspace, key, options]: Parameters<KeyCommandPlanner>): CommandWork {
  let ttl: TtlOption | undefined;
  for (let at = 0; at < options.length; at++) {
    const word = (options[at] as string).toLowerCase();
    ttl = parseTtlOption(ttl, word, word === 'persist' ? null : options[++at]);
  }
  if (!ttl) return new GetWork(keyspace, key, true);
  const expiry = ttl.unit && parseExpiry('getex', ttl.unit, ttl.time);
  return updateKeyWork(keyspace, key, (copy) => {
    const text = copy.text();
    copy.expire(expiry ? absoluteExpiryMs(expiry, copy.nowMs) : null, expiry?.isAbsolute);
    return text;
  });
}

/** Returns the new length. */
function replaceText(copy: WorkingCopy, text: string): number {
  copy.setText(text);
  return text.length;
}

/** Both ends are inclusive, and negative offsets count from the end. */
function getRange(...[keyspace, key, [start, end]]: Parameters<KeyCommandPlanner>): CommandWork {
  const [first, last] = [Number(parseInt64(start)), Number(parseInt64(end))];
  return readKeyWork(keyspace, key, (copy) => {
    const { length } = copy;
    const positionOf = (at: number): number => (at < 0 ? Math.max(0, length + at) : at);
    return first < 0 && last < first ? '' : copy.range(positionOf(first), positionOf(last) + 1);
  });
}

function setRange(...[keyspace, key, [offset, part]]: Parameters<KeyCommandPlanner>): CommandWork {
  const at = Number(parseInt64(offset));
  if (at < 0) throw new RedisError('ERR offset is out of range');
  return updateKeyWork(keyspace, key, (copy) => {
    const text = copy.text() ?? '';
    if (part === '') return text.length;
    copy.ensureRoomFor(at + part.length);
    return replaceText(copy, text.slice(0, at).padEnd(at, '\0') + part + text.slice(at + part.length));
  });
}
