// The Redis string commands, such as `GET`, `SET` and `MSET`. A command's *work* can run in two ways: `run` calls the
// node, and `onCopies` uses the in-memory working copies of a transaction's or script's keys.

import { mapWithPauses } from '@meridian/core/base/coroutine';
import type { KeyReadResult, PutValue, UpdateMutation } from '../../node/service/key-values.ts';
import type { Client } from '../client.ts';
import { type CommandWork, changing, changingAll, type PlainCommand, reading, together } from '../execution/work.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import type { WorkingCopy } from '../execution/working-copy.ts';
import type { Keyspace } from '../keyspace.ts';
import { LARGE_BYTES } from '../limits.ts';
import { tooLarge } from '../protocol/parser.ts';
import { type CommandReply, OK, RedisError, type Reply, type SingleReply } from '../protocol/replies.ts';
import { keyOf, replyOf, storedForm, typeOf, wrongType } from '../protocol/values.ts';
import { type Command, type Commands, type KeyWork, onKey, onKeys, pairsOf, syntaxError } from './command.ts';
import { EXPIRY_UNITS, type Expiry, type ExpiryUnit, endOf, expiryOf, integerOf } from './numbers.ts';

export const STRINGS: Commands = {
  get: onKey('readonly', 2, (space, key) => new GetWork(space, key, true)),
  set: onKey('write', -3, (space, key, args) => new SetWork(space, key, args[0], setOptionsOf(args))),
  setex: onKey(
    'write',
    4,
    (space, key, [time, value]) => new SetWork(space, key, value, { expiry: expiryOf('setex', 'ex', time) }),
  ),
  psetex: onKey(
    'write',
    4,
    (space, key, [time, value]) => new SetWork(space, key, value, { expiry: expiryOf('psetex', 'px', time) }),
  ),
  setnx: onKey('write', 3, (space, key, [value]) => new SetWork(space, key, value, { only: 'nx', returnsCount: true })),
  getset: onKey('write', 3, (space, key, [value]) => new SetWork(space, key, value, { returnsOld: true })),
  getdel: onKey('write', 2, (space, key) =>
    changing(space, key, (copy) => {
      const text = copy.text();
      copy.delete();
      return text;
    }),
  ),
  getex: onKey('write', -2, getAndExpire),
  mget: onKeys('readonly', (keys, client) => {
    const space = client.keyspace();
    return together(client, {
      verb: 'read',
      keys,
      workOf: (key) => new GetWork(space, key, false),
      combine: (values) => values,
    });
  }),
  mset: onPairs('mset', (keys, texts, client) => {
    const space = client.keyspace();
    return together(client, {
      verb: 'write',
      keys,
      workOf: (key, at) => new SetWork(space, key, texts[at] as string, NO_OPTIONS),
      combine: () => OK,
      atOnce: () => setAll(space, keys, texts),
    });
  }),
  msetnx: onPairs('msetnx', (keys, texts, client) =>
    changingAll(client, keys, (copies) => {
      if (keys.some((key) => copies.of(key).type)) return 0;
      for (const [at, key] of keys.entries()) copies.of(key).setText(texts[at] as string);
      return 1;
    }),
  ),
  append: onKey('write', 3, (space, key, [suffix]) =>
    changing(space, key, (copy) => replaceText(copy, (copy.text() ?? '') + suffix)),
  ),
  strlen: onKey('readonly', 2, (space, key) => reading(space, key, (copy) => copy.length)),
  getrange: onKey('readonly', 4, getRange),
  substr: onKey('readonly', 4, getRange),
  setrange: onKey('write', 4, setRange),
};

/** A command whose arguments alternate between keys and their values. */
function onPairs(
  name: string,
  workOf: (keys: readonly string[], texts: readonly string[], client: Client) => CommandWork,
): Command {
  return {
    arity: -3,
    keys: [1, -1, 2],
    effect: 'write',
    *work(args, client) {
      const [names, texts] = pairsOf(name, args);
      const keys = yield* mapWithPauses(names, keyOf);
      for (const text of texts) checkLength(client.keyspace(), text);
      return workOf(keys, texts, client);
    },
  };
}

async function setAll(space: Keyspace, keys: readonly string[], texts: readonly string[]): Promise<Reply> {
  const lastTexts = new Map(keys.map((key, at) => [key, texts[at] as string]));
  await space.budget.withMemory((reserve) => {
    reserve(texts.reduce((sum, text) => sum + text.length, 0));
    return space.writeAll(
      [...lastTexts].map(([key, text]) => ({ key, action: { kind: 'put', value: storedForm(text) } })),
    );
  });
  return OK;
}

/**
 * The work of a `GET`. Unless `isStrict`, a hash or set counts as no value. This is a class because
 * closures would take a tenth of the time of a `GET`.
 */
class GetWork implements CommandWork, PlainCommand {
  readonly keys: readonly [string];
  readonly reads: Keyspace;
  /** A *plain* command maps to a single node operation (`action`), and so needs no working copy. */
  readonly plain: PlainCommand = this;
  readonly #isStrict: boolean;

  constructor(space: Keyspace, key: string, isStrict: boolean) {
    this.keys = [key];
    this.reads = space;
    this.#isStrict = isStrict;
  }

  run(): CommandReply {
    return this.reads.get(this.keys[0], (result) => this.replyTo(result));
  }

  onCopies(copies: WorkingCopies): Reply {
    const copy = copies.of(this.keys[0]);
    return this.#isStrict || copy.type === 'string' ? copy.text() : null;
  }

  action(): 'get' {
    return 'get';
  }

  replyTo({ values }: KeyReadResult): SingleReply {
    // Of a key's concurrent values, Redis clients see only the first.
    const winner = values[0];
    this.reads.frontEnd.statistics.countRead(winner !== undefined);
    if (winner && typeOf(winner) === 'string') return replyOf(winner.body);
    if (winner && this.#isStrict) throw wrongType();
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
function setOptionsOf(words: readonly string[]): SetOptions {
  if (words.length === 1) return NO_OPTIONS;
  const options: SetOptions = {};
  let ttl: Ttl | undefined;
  for (let at = 1; at < words.length; at++) {
    const word = (words[at] as string).toLowerCase();
    if ((word === 'nx' || word === 'xx') && (options.only ?? word) === word) options.only = word;
    else if (word === 'get') options.returnsOld = true;
    else ttl = ttlOf(ttl, word, word === 'keepttl' ? null : words[++at]);
  }
  if (ttl?.unit) options.expiry = expiryOf('set', ttl.unit, ttl.time);
  else if (ttl) options.keepsTtl = true;
  return options;
}

/** An option that specifies a TTL. `KEEPTTL` and `PERSIST` have no unit. */
type Ttl = { readonly unit: ExpiryUnit; readonly time: string } | { readonly unit: undefined };

/**
 * As in Redis, an option may be repeated, and only its last occurrence counts. `time` is `null` for an option without an argument.
 * @throws RedisError
 */
function ttlOf(earlierTtl: Ttl | undefined, word: string, time: string | null | undefined): Ttl {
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
  readonly #space: Keyspace;
  readonly #text: string;
  readonly #options: SetOptions;

  constructor(space: Keyspace, key: string, text: string, options: SetOptions) {
    checkLength(space, text);
    this.keys = [key];
    this.#space = space;
    this.#text = text;
    this.#options = options;
    this.plain = this.#needsRead || options.only || options.expiry?.isAbsolute ? undefined : this;
  }

  run(): CommandReply {
    const space = this.#space;
    const { expiry } = this.#options;
    // The node rejects a put whose value has already expired, and the expiry may pass while the put waits. So a value
    // that expires soon is written as a read-modify-write.
    const expiresSoon = expiry?.isAbsolute && expiry.ms <= space.nowMs() + space.options.timeoutMs;
    if (this.#needsRead || expiresSoon) return space.update(this.keys[0], (copy) => this.#onCopy(copy));
    if (this.#text.length < LARGE_BYTES) return this.#write();
    return space.budget.withMemory((reserve) => {
      reserve(this.#text.length);
      return this.#write();
    });
  }

  onCopies(copies: WorkingCopies): Reply {
    return this.#onCopy(copies.of(this.keys[0]));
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

  #onCopy(copy: WorkingCopy): Reply {
    const { only, returnsOld, keepsTtl, expiry } = this.#options;
    const isSet = only !== (copy.type ? 'nx' : 'xx');
    const reply = returnsOld ? copy.text() : this.#replyIf(isSet);
    if (!isSet) return reply;
    if (!keepsTtl) copy.delete();
    copy.setText(this.#text);
    if (expiry) copy.expire(endOf(expiry, copy.nowMs), expiry.isAbsolute);
    return reply;
  }

  #write(): Promise<Reply> {
    if (this.#options.only)
      return this.#space.create(this.keys[0], this.#value()).then((isSet) => this.#replyIf(isSet));
    return this.#space.put(this.keys[0], this.#value()).then(() => OK);
  }

  #value(): PutValue {
    const { body, contentType } = storedForm(this.#text);
    const { expiry } = this.#options;
    return expiry?.isAbsolute
      ? { body, contentType, expiresAtMs: expiry.ms }
      : { body, contentType, ttlSeconds: expiry && expiry.ms / 1_000 };
  }

  #replyIf(isSet: boolean): SingleReply {
    if (this.#options.returnsCount) return Number(isSet);
    return isSet ? OK : null;
  }
}

function getAndExpire(...[space, key, options]: Parameters<KeyWork>): CommandWork {
  let ttl: Ttl | undefined;
  for (let at = 0; at < options.length; at++) {
    const word = (options[at] as string).toLowerCase();
    ttl = ttlOf(ttl, word, word === 'persist' ? null : options[++at]);
  }
  if (!ttl) return new GetWork(space, key, true);
  const expiry = ttl.unit && expiryOf('getex', ttl.unit, ttl.time);
  return changing(space, key, (copy) => {
    const text = copy.text();
    copy.expire(expiry ? endOf(expiry, copy.nowMs) : null, expiry?.isAbsolute);
    return text;
  });
}

/** Returns the new length. */
function replaceText(copy: WorkingCopy, text: string): number {
  copy.setText(text);
  return text.length;
}

/** Both ends are inclusive, and negative offsets count from the end. */
function getRange(...[space, key, [start, end]]: Parameters<KeyWork>): CommandWork {
  const [first, last] = [Number(integerOf(start)), Number(integerOf(end))];
  return reading(space, key, (copy) => {
    const { length } = copy;
    const positionOf = (at: number): number => (at < 0 ? Math.max(0, length + at) : at);
    return first < 0 && last < first ? '' : copy.range(positionOf(first), positionOf(last) + 1);
  });
}

function setRange(...[space, key, [offset, part]]: Parameters<KeyWork>): CommandWork {
  const at = Number(integerOf(offset));
  if (at < 0) throw new RedisError('ERR offset is out of range');
  return changing(space, key, (copy) => {
    const text = copy.text() ?? '';
    if (part === '') return text.length;
    copy.ensureRoomFor(at + part.length);
    return replaceText(copy, text.slice(0, at).padEnd(at, '\0') + part + text.slice(at + part.length));
  });
}
