import { isDeepStrictEqual } from 'node:util';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { Service } from '@meridian/server/node/service/service';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { MixedNamespace } from './namespaces.ts';
import { type Draft, Rejection } from './oracle/draft.ts';
import type { Seen } from './oracle/facts.ts';
import type { Value } from './oracle/values.ts';

/** A reply as plain data. An error is a text that begins with `-`, followed by its code. */
export type Reply = string | number | boolean | null | readonly Reply[];
/** A function accepts one of several replies. */
export type Expected = Reply | ((reply: Reply) => boolean) | readonly Expected[];

/** The front ends of the node that gets a request. */
export interface FrontEnds {
  readonly service: Service;
  readonly options: RequestOptions;
  /** Sends commands, and returns the last reply. All calls of one request use the same connection. */
  readonly redis: (...commands: readonly (readonly string[])[]) => Promise<Reply>;
  /** Sends commands at once on a new connection, and returns all replies. Each must name a key. */
  readonly pipeline: FrontEnds['redis'];
  readonly sleep: (ms: number) => Promise<unknown>;
}

/** One request, and what it should do. */
export interface Operation {
  /** For the story. */
  readonly text: string;
  /** The keys that it may read or write. */
  readonly keys: readonly string[];
  readonly send: (frontEnds: FrontEnds) => Promise<Reply>;
  /**
   * Takes the same steps in the model, and returns the reply that is due. `told` is the product's reply, for a command that chooses at
   * random. @throws Refusal
   */
  readonly play: (draftOf: (key: string) => Draft, told: unknown) => Expected;
  /** Takes the place of `play` where the commands of a transaction run as a pipeline. */
  readonly playApart?: Operation['play'];
  /** It is done wholly or not at all. It has no level, and is rejected where the node's store lacks one of its keys. */
  readonly isOneStep?: boolean;
  /** It returns `null`, and does nothing, if one of these keys has changed since it first read them. */
  readonly watched?: readonly string[];
  /** Redis has no levels. */
  readonly isRedis?: boolean;
  /** Each step adds a value, and may be a write of its own. */
  readonly isStepwise?: boolean;
  /** It acts only on the keys that its listing has found. */
  readonly isListing?: boolean;
  /** The front end turns its end into a TTL, so the end moves by the time that the request takes. */
  readonly hasLooseEnd?: boolean;
  /** Its context, unless it asks to keep overlapping writes. */
  readonly condition?: KeptContext | undefined;
  /** Its context, if it is a put that states no expiry, in a namespace without a default. */
  readonly omitsExpiryAfter?: KeptContext | undefined;
}

/** A context that a client has kept. */
export interface KeptContext {
  readonly token: string;
  readonly seen: Seen;
  /** The winner that its client has read. */
  readonly winner?: Value | undefined;
  /** Whether the key that its client has read expires. `undefined` if that depends on a value which the client has not seen. */
  readonly expires?: boolean | undefined;
  readonly text: string;
}

/** What an operation is made from. */
export interface Choice {
  readonly random: SeededRandom;
  readonly namespace: MixedNamespace;
  readonly key: string;
  /** Another key that is in use. */
  readonly other: string;
  /** In a strong namespace, a key that only transactions use. No listing by `prefix` finds it. */
  readonly third: string;
  /** All keys that the namespace has had. */
  readonly allKeys: readonly string[];
  /** What the keys in use begin with. */
  readonly prefix: string;
  readonly nowMs: number;
  /** Of earlier results about `key`, the latest last. */
  readonly contexts: readonly KeptContext[];
  /** A number that no other operation gets. */
  readonly unique: () => number;
}

export type Operations = Readonly<Record<string, (choice: Choice) => Operation>>;

/** Long partitions outlast all of them, and also the time for which expired records are kept. */
export function someTtlMs(random: SeededRandom): number {
  return random.pick([200, 500, 1_000, 1_000, 2_000, 4_000]);
}

/** Quarters add up exactly, in any order. */
export function someFraction(random: SeededRandom): number {
  return random.pick([0.25, 0.5, 1.5, -0.75, 2]);
}

/** The reply of a part of the model, which may be a rejection. */
export function replyOf(play: () => Expected): Expected {
  try {
    return play();
  } catch (error) {
    if (error instanceof Rejection) return `-${error.message}`;
    throw error;
  }
}

export function matches(expected: Expected, reply: Reply): boolean {
  if (typeof expected === 'function') return expected(reply);
  if (!Array.isArray(expected) || !Array.isArray(reply)) return isDeepStrictEqual(expected, reply);
  return expected.length === reply.length && expected.every((one, at) => matches(one, reply[at]));
}

export function describeReply(reply: Expected): string {
  return JSON.stringify(reply, (_name, one) => (typeof one === 'function' ? (one.wanted ?? 'anything') : one));
}

/** A reply that is known only in part. `wanted` describes it in a failure. */
export function like(wanted: unknown, accepts: (reply: Reply) => boolean): Expected {
  return Object.assign((reply: Reply) => accepts(reply), { wanted });
}

/** The errors that say what a key holds. All others say that the cluster could not serve the request. */
const OBSERVATIONS = ['-KEY_NOT_FOUND', '-KEY_EXISTS', '-WRONG_TYPE', '-ERR'];

export function isFailure(reply: Reply): boolean {
  if (Array.isArray(reply)) return reply.some(isFailure);
  return typeof reply === 'string' && /^-[A-Z]/.test(reply) && !OBSERVATIONS.includes(reply);
}

/** Whether the request, or one of its commands, was rejected with `412`. */
export function isFailedCondition(reply: Reply): boolean {
  return Array.isArray(reply) ? reply.some(isFailedCondition) : reply === '-CONDITION_FAILED';
}
