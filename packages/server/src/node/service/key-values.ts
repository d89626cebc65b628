import type { Dot } from '@meridian/core/causality/dot';
import type { VersionVector } from '@meridian/core/causality/version-vector';
import type { SessionToken } from '@meridian/core/coordination/session';
import type { Edit } from '@meridian/core/edits/edit';
import type { NodeName, RegionName, StoreId } from '@meridian/core/ids';
import { type ErrorCode, type Figures, MeridianError } from '@meridian/core/wire/errors';
import type { Level, RequestOptions } from './request.ts';
import { forEverybody, onKey, type Rights } from './rights.ts';

export interface KeyValueService {
  /** Returns, or throws, without a promise if it need not wait. */
  get(namespace: string, key: string, options: RequestOptions): ReadAnswer | Promise<ReadAnswer>;
  /**
   * `context` is the token that the client sent. If it is empty, the client has seen no value. Without one, the write replaces what
   * its replica holds.
   */
  put(
    namespace: string,
    key: string,
    value: PutValue,
    context: string | undefined,
    options: RequestOptions,
  ): Promise<WriteAnswer>;
  /** @throws KEY_EXISTS if the key has a live value at the chosen level */
  create(
    namespace: string,
    key: string,
    value: PutValue,
    context: string | undefined,
    options: RequestOptions,
  ): Promise<WriteAnswer>;
  delete(namespace: string, key: string, context: string | undefined, options: RequestOptions): Promise<WriteAnswer>;
  /**
   * Changes the key in place. The answer has the value of a counter.
   * @throws KEY_NOT_FOUND if there is nothing to change, WRONG_TYPE, and CONDITION_FAILED if a counter would leave its bounds
   */
  edit(namespace: string, key: string, edit: Edit, options: RequestOptions): Promise<WriteAnswer>;
}

export const KEY_VALUE_RIGHTS: Rights<KeyValueService> = {
  get: onKey('read'),
  // The answer also says whether the key had a value, and the version of the value.
  put: onKey('write'),
  create: onKey('write'),
  delete: onKey('delete'),
  // The answer to an increment has the value.
  edit: onKey('read', 'write'),
};

export interface ListingService {
  list(namespace: string, range: KeyRange, options: RequestOptions): Promise<ListAnswer>;
  /** Deletes the keys of a page. What others write meanwhile stays. */
  deletePage(namespace: string, range: KeyRange, options: RequestOptions): Promise<DeletedPage>;
}

export interface DeletedPage {
  /** How many keys had a value that is deleted now. */
  readonly deleted: number;
  /** Leads to the next page. Absent on the last one. */
  readonly cursor?: string | undefined;
  readonly session: string;
  /** Why some keys of the page are not deleted. */
  readonly failure?: unknown;
}

export const LISTING_RIGHTS: Rights<ListingService> = {
  deletePage: {
    check: (guard, caller, namespace: string, { prefix }: KeyRange) => {
      for (const verb of ['list', 'delete'] as const) guard.check({ verb, namespace, prefix }, caller);
    },
  },
  list: {
    // Only the prefix counts: `start` and `end` can also name keys outside of it.
    check: (guard, caller, namespace: string, { prefix, withBodies = true }: KeyRange) => {
      guard.check({ verb: 'list', namespace, prefix }, caller);
      if (withBodies) guard.check({ verb: 'read', namespace, prefix }, caller);
    },
  },
};

export interface SessionService {
  /** Joins session tokens, for an answer to several operations. @throws INVALID_SESSION */
  joinSessions(answers: readonly WithSession[]): string;
}

export interface WithSession {
  /** The session token, which includes this answer. */
  readonly session: string;
  /** The same before it is signed, which spares `joinSessions` signing and checking each. */
  readonly unsignedSession?: SessionToken | undefined;
}

export const SESSION_RIGHTS: Rights<SessionService> = {
  // A session token says nothing about keys.
  joinSessions: forEverybody,
};

/** One call to another node. */
export interface Hop {
  readonly node: NodeName;
  readonly region: RegionName;
  /** The round of the request, from 1. */
  readonly round: number;
  /** Time from the start of the request to this call. */
  readonly atMs: number;
  /** Time from this call to its answer. */
  readonly ms: number;
}

export interface Receipt {
  readonly region: RegionName;
  readonly node: NodeName;
  readonly store: StoreId;
  readonly level: Level;
  readonly replicasAsked: number;
  readonly replicasAnswered: number;
  /** Rounds of messages to other replicas, one after another. 0 if this node's store alone answered. */
  readonly rounds: number;
  readonly hops: readonly Hop[];
  readonly tookMs: number;
  /** The answer includes every write that other regions had acknowledged this long ago. `null` if unknown. */
  readonly stalenessMs: number | null;
  /** A strong read that this store has answered alone. */
  readonly isByLease?: true | undefined;
}

/** Part of every answer about a key. Its fields are computed when they are read, so `{ ...head }` does not copy them. */
export interface AnswerHead extends WithSession {
  /** An opaque token of what the answer includes of the key. The next write sends it back. */
  readonly context: string;
  /** A strong ETag, without quotes. */
  readonly etag: string;
  /** Rises with each change of the key. Only in strong namespaces. */
  readonly version?: number | undefined;
  readonly receipt: Receipt;
}

export interface SeenValue {
  readonly body: Uint8Array;
  /** Set if `body` is still a frame of zstd: the size of the value in it. This happens only with the option `takesPacked`. */
  readonly plainBytes?: number | undefined;
  readonly contentType: string;
  readonly timeMs: number;
  /** The region that wrote the value. `null` if its store is no longer in the layout. */
  readonly region: RegionName | null;
  readonly expiresAtMs: number | null;
  /** Of this value alone, if the key has several. A write with it replaces this value and keeps the others. */
  readonly context?: string;
  /** Its write, and the writes of the key that the read has seen. Only with `isMerging`, in eventual namespaces. */
  readonly history?: { readonly dot: Dot; readonly vector: VersionVector };
}

export interface ReadAnswer {
  readonly head: AnswerHead;
  /** Live values, winner first. Empty if there is none. More than one is a conflict. */
  readonly values: readonly SeenValue[];
}

export interface WriteAnswer {
  readonly head: AnswerHead;
  /** Whether the key had a live value before. A delete with `existed: false` wrote nothing. */
  readonly existed: boolean;
  readonly timeMs: number;
  readonly region: RegionName;
  readonly expiresAtMs: number | null;
  /** The number after an increment, in decimal digits. */
  readonly counter?: string | undefined;
}

export interface PutValue {
  readonly body: Uint8Array;
  readonly contentType: string;
  /** `undefined` uses the default of the namespace. With `null` the value does not expire. */
  readonly ttlSeconds?: number | null | undefined;
  /** Replaces `ttlSeconds`. A value that is read and written back keeps its expiry this way. */
  readonly expiresAtMs?: number | undefined;
}

/** A write that was refused because of the current value of the key. It has a head like a read, because it tells what was found. */
export class RefusedError extends MeridianError {
  readonly head: AnswerHead;

  constructor(code: ErrorCode, detail: string, figures: Figures, head: AnswerHead) {
    super(code, detail, figures);
    this.head = head;
  }
}

export interface KeyRange {
  readonly prefix: string;
  /** Inclusive. */
  readonly start?: string | undefined;
  /** Exclusive. */
  readonly end?: string | undefined;
  /** Lists the last keys first. */
  readonly isReverse?: boolean | undefined;
  readonly limit: number;
  readonly cursor?: string | undefined;
  /** `false` leaves out the bodies of the values. They do not count for the size of the page. */
  readonly withBodies?: boolean | undefined;
}

export interface ListItem {
  readonly key: string;
  readonly context: string;
  /** See `AnswerHead.version`. */
  readonly version?: number | undefined;
  readonly values: readonly SeenValue[];
}

export interface ListAnswer {
  readonly items: readonly ListItem[];
  /** Leads to the next page. Absent on the last one. */
  readonly cursor?: string;
  readonly session: string;
  readonly receipt: Receipt;
}
