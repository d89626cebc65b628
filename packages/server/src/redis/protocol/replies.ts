import { type Coroutine, Pace } from '@meridian/core/base/coroutine';
import { ERRORS, type ErrorCode, MeridianError } from '@meridian/core/base/errors';
import { NotAtomic } from '../../node/service/several-keys.ts';
import { LARGE_BYTES } from '../limits.ts';
import { ReplyOutput } from './output.ts';

/** A short word of the server, such as `OK`. */
export class StatusReply {
  readonly text: string;
  readonly encoded: string;

  constructor(text: string) {
    this.text = text;
    this.encoded = `+${text}\r\n`;
  }
}

/** An error as a client gets it. Clients tell errors apart by their first word, such as `ERR` or `WRONGTYPE`. */
export class RedisError extends Error {
  override readonly name = 'RedisError';
}

export const OK = new StatusReply('OK');
/** RESP2 has another null for lists. */
export const NO_LIST = Symbol('no list');

/**
 * A string is *binary text*, with one character for each byte, as are the arguments of commands. Bytes stand for a string too,
 * and a `ReplyOutput` for a list that is encoded already. Numbers are whole.
 */
export type Reply =
  | string
  | Uint8Array
  | ReplyOutput
  | number
  | bigint
  | null
  | StatusReply
  | RedisError
  | typeof NO_LIST
  | readonly Reply[]
  | ReadonlyMap<string, Reply>
  | ReadonlySet<string>;

/** Most reads need not wait, and are noticeably faster without a promise. */
export type CommandReply = Reply | Promise<Reply>;

export type Protocol = 2 | 3;

type List = readonly Reply[] | ReadonlyMap<string, Reply> | ReadonlySet<string>;

export function isList(reply: Reply): reply is List {
  return (
    typeof reply === 'object' &&
    !(reply instanceof StatusReply) &&
    (Array.isArray(reply) || reply instanceof Map || reply instanceof Set)
  );
}

/** A reply that can be encoded in one step. */
export type SingleReply = Exclude<Reply, List>;

/** What a reply counts for the limit on answers. */
export function bytesOf(reply: SingleReply): number {
  if (typeof reply === 'string' || reply instanceof Uint8Array) return reply.length;
  return reply instanceof ReplyOutput ? reply.bytes : 0;
}

export function encodeReply(reply: SingleReply, protocol: Protocol, output: ReplyOutput): void {
  if (typeof reply === 'string' && reply.length < LARGE_BYTES) output.add(`$${reply.length}\r\n${reply}\r\n`);
  else if (reply instanceof StatusReply) output.add(reply.encoded);
  else if (typeof reply === 'number' || typeof reply === 'bigint') output.add(`:${reply}\r\n`);
  else if (reply === null) output.add(protocol === 3 ? '_\r\n' : '$-1\r\n');
  else if (reply === NO_LIST) output.add(protocol === 3 ? '_\r\n' : '*-1\r\n');
  // An error may quote the client, and a line break would end it.
  else if (reply instanceof RedisError) output.add(`-${reply.message.replace(/[^\x20-\x7e]/g, '?')}\r\n`);
  else if (reply instanceof ReplyOutput) output.addAll(reply);
  else for (const part of [`$${reply.length}\r\n`, reply, '\r\n']) output.add(part);
}

/** Encodes a list into `output`. `count` gets the `bytesOf` of each item first, and may end the work by throwing. */
export function* encodeList(
  list: List,
  protocol: Protocol,
  output: ReplyOutput,
  count: (bytes: number) => void,
  pace = new Pace(),
): Coroutine<void> {
  const isMap = list instanceof Map;
  const size = 'size' in list ? list.size : list.length;
  if (protocol === 3 && 'size' in list) output.add(`${isMap ? '%' : '~'}${size}\r\n`);
  else output.add(`*${isMap ? 2 * size : size}\r\n`);
  for (const item of isMap ? flattened(list as ReadonlyMap<string, Reply>) : (list as Iterable<Reply>)) {
    if (isList(item)) {
      yield* encodeList(item, protocol, output, count, pace);
      continue;
    }
    const bytes = bytesOf(item);
    count(bytes);
    encodeReply(item, protocol, output);
    if (pace.isDue(bytes)) yield;
  }
}

function* flattened(map: ReadonlyMap<string, Reply>): Iterable<Reply> {
  for (const [name, value] of map) {
    yield name;
    yield value;
  }
}

/**
 * An error that Redis would not have given. It never begins with `ERR`: phpredis turns such a reply into `false`, which also means that
 * there is no such key.
 */
export class Rejection extends RedisError {
  /** A name from the code, never from a client. The node logs the first refusal of each kind. */
  readonly kind: string;

  constructor(kind: string, message: string) {
    super(message);
    this.kind = kind;
  }
}

/** The first words that Redis has for the same causes. */
const WORDS: Partial<Record<ErrorCode, string>> = { FORBIDDEN: 'NOPERM', QUOTA_EXCEEDED: 'OOM', STORE_FULL: 'OOM' };

/**
 * Begins with the word of Redis for this cause, or else with the code. go-redis sends a command again by itself after `TRYAGAIN`, so
 * only codes that promise that nothing was written get that word.
 */
export function rejection(code: ErrorCode, detail: string): Rejection {
  const { retry } = ERRORS[code];
  const word = WORDS[code] ?? (retry === 'retry' || retry === 'later' ? 'TRYAGAIN' : undefined);
  return new Rejection(code, word ? `${word} ${code}: ${detail}` : `${code} ${detail}`);
}

/** For what Meridian never does. `kind`: a short name of that, for the log. */
export function unsupported(kind: string, detail: string): Rejection {
  return new Rejection(kind, `UNSUPPORTED ${detail}`);
}

/** The error of a command that has failed after it may have written something. No client repeats it by itself. */
export function partlyDone(failure: RedisError): RedisError {
  const detail = `${failure.message} (The command may have run for some of its keys.)`;
  return detail.startsWith('TRYAGAIN ')
    ? rejection('OUTCOME_UNKNOWN', detail.slice('TRYAGAIN '.length))
    : new RedisError(detail);
}

/** `undefined` for what no client may see. */
export function redisErrorOf(thrown: unknown): RedisError | undefined {
  if (thrown instanceof RedisError) return thrown;
  if (!(thrown instanceof MeridianError)) return undefined;
  if (thrown.code === 'UNAUTHENTICATED')
    return new RedisError(
      'NOAUTH Authentication required. Log in with a namespace as the user, and a valid token as the password.',
    );
  if (thrown instanceof NotAtomic && thrown.obstacle === 'placement')
    return unsupported('several stores', thrown.message);
  return rejection(thrown.code, thrown.message);
}

export function hasCode(thrown: unknown, ...codes: readonly ErrorCode[]): boolean {
  return thrown instanceof MeridianError && codes.includes(thrown.code);
}
