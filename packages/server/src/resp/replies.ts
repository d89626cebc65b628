import { type ErrorCode, MeridianError } from '@meridian/core/wire/errors';

/** A short word of the server, such as `OK`. */
export class Status {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** An error as a client gets it. Clients tell errors apart by their first word, such as `ERR` or `WRONGTYPE`. */
export class RedisError extends Error {
  override readonly name = 'RedisError';
}

export const OK = new Status('OK');
/** RESP2 has another null for lists. */
export const NO_LIST = Symbol('no list');

/** A string is *binary text*, with one character for each byte, as are the arguments of commands. Numbers are whole. */
export type Reply =
  | string
  | number
  | bigint
  | null
  | Status
  | RedisError
  | typeof NO_LIST
  | readonly Reply[]
  | ReadonlyMap<string, Reply>
  | ReadonlySet<string>;

/** Most reads need not wait, and are noticeably faster without a promise. */
export type Answer = Reply | Promise<Reply>;

export type Protocol = 2 | 3;

/** The reply as binary text. */
export function encodeReply(reply: Reply, protocol: Protocol): string {
  if (typeof reply === 'string') return `$${reply.length}\r\n${reply}\r\n`;
  if (reply instanceof Status) return `+${reply.text}\r\n`;
  if (typeof reply === 'number' || typeof reply === 'bigint') return `:${reply}\r\n`;
  if (reply === null) return protocol === 3 ? '_\r\n' : '$-1\r\n';
  if (reply === NO_LIST) return protocol === 3 ? '_\r\n' : '*-1\r\n';
  // An error may quote the client, and a line break would end it.
  if (reply instanceof RedisError) return `-${reply.message.replace(/[^\x20-\x7e]/g, '?')}\r\n`;
  const items: readonly Reply[] = reply instanceof Map ? [...reply].flat() : [...reply];
  let text = `*${items.length}\r\n`;
  if (protocol === 3 && reply instanceof Map) text = `%${reply.size}\r\n`;
  if (protocol === 3 && reply instanceof Set) text = `~${reply.size}\r\n`;
  for (const item of items) text += encodeReply(item, protocol);
  return text;
}

/** The first words that Redis has for the same causes. */
const WORDS: Partial<Record<ErrorCode, string>> = { FORBIDDEN: 'NOPERM', QUOTA_EXCEEDED: 'OOM', STORE_FULL: 'OOM' };

/** `undefined` for what no client may see. */
export function redisErrorOf(thrown: unknown): RedisError | undefined {
  if (thrown instanceof RedisError) return thrown;
  if (!(thrown instanceof MeridianError)) return undefined;
  if (thrown.code === 'UNAUTHENTICATED')
    return new RedisError(
      'NOAUTH Authentication required. Log in with a namespace as the user, and a valid token as the password.',
    );
  return new RedisError(`${WORDS[thrown.code] ?? 'ERR'} ${thrown.code}: ${thrown.message}`);
}

export function hasCode(thrown: unknown, ...codes: readonly ErrorCode[]): boolean {
  return thrown instanceof MeridianError && codes.includes(thrown.code);
}
