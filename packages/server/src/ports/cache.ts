import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';

/** What a store had under a key at some time. */
export interface CacheEntry {
  /** `undefined`: there was no record. */
  readonly record: Uint8Array | undefined;
  /**
   * The record's row in the index by sequence. Without a record, a sequence that the store had reached by then: rows of the key up
   * to there are gone.
   */
  readonly sequence: Sequence;
  /** Claims that the store surely had by then, its own sequence included. Taken before the read, or in the transaction of the write. */
  readonly claims: VersionVector;
  /** When the claims were taken: milliseconds since 1970 by the clock of that node. */
  readonly atMs: number;
}

declare const brand: unique symbol;
/** The right to store an entry for a key that had none. It ends as soon as anything else happens to the key. */
export type CacheLease = string & { readonly [brand]: 'CacheLease' };

/** An entry or a lease. If there is neither, the cache could not answer for this key, and takes no entry. */
export interface CacheLookup {
  readonly entry?: CacheEntry;
  readonly lease?: CacheLease;
}

export interface CacheFill {
  readonly key: RecordKey;
  readonly entry: CacheEntry;
  /** The lease that `look` returned before the store was read. `undefined` if it returned an entry, which this one replaces. */
  readonly lease: CacheLease | undefined;
}

export interface CacheWrite {
  readonly key: RecordKey;
  /** The key's entry after a commit. `undefined`: only remove what the cache has. */
  readonly entry: CacheEntry | undefined;
}

/**
 * - `kept`: the new entry was stored
 * - `younger`: the cache has an entry that is as new or newer, and keeps it
 * - `absent`: the cache has neither an entry nor a lease that it could replace
 * - `dropped`: the entry was removed
 */
export type CacheOutcome = 'kept' | 'younger' | 'absent' | 'dropped';

/** The cache did not answer, or not with a valid answer. The message has no key, value or password. */
export class CacheFailedError extends Error {
  override readonly name = 'CacheFailedError';
}

/** The server is no longer the primary. It may still answer reads, but nobody can update its entries. */
export class CacheDemotedError extends CacheFailedError {}

/**
 * A cache that the nodes of a store share. Entries belong to a store id. A store that lost data takes a new id, so its old entries
 * are never used again. `test/conformance/cache.ts` checks each adapter for these promises:
 * - a key without an entry can only be filled with a lease, which ends with the first entry, removal or expiry. So a node that was
 *   paused between its read and its fill cannot store a record from before a write
 * - an older entry never replaces a newer one. The higher `sequence` wins, then "no record", then the later claims and time
 * - a record never replaces "no record", because it may have been removed before that was read. The entry is dropped instead
 * - entries may disappear at any time, which only causes a miss
 *
 * Each call is one round trip, however many keys it has, and answers in the order of the keys. Callers set their own time limits. A
 * call that was given up may still take effect.
 */
export interface Cache {
  /**
   * Returns the entry of each key, or a lease of some seconds. If another node has a lease for the key, that one is returned: all
   * may use it. `reached` is the store's sequence as the caller knows it. Writes up to there do not end the lease, because its
   * holder sees them in the store.
   * @throws CacheFailedError if the cache answered for no key
   */
  lookup(store: StoreId, reached: Sequence, keys: readonly RecordKey[]): Promise<readonly CacheLookup[]>;
  /** @throws CacheFailedError */
  fill(store: StoreId, fills: readonly CacheFill[]): Promise<readonly CacheOutcome[]>;
  /**
   * Replaces an entry, or ends a lease. Does nothing for other keys, because nobody reads them.
   * @throws CacheFailedError
   */
  write(store: StoreId, writes: readonly CacheWrite[]): Promise<readonly CacheOutcome[]>;
  /** Resolves if the cache can answer the calls above. @throws CacheFailedError */
  probe(): Promise<void>;
  /** Running calls fail. */
  close(): Promise<void>;
}

/** Counted since the start. */
export interface CacheMetrics {
  /** Reads answered from an entry. */
  readonly hits: number;
  /** Reads that found no entry, or an expired one. */
  readonly misses: number;
  /** Reads that found an entry that was too old for them. */
  readonly staleRejections: number;
  /** Reads that did not ask the cache, because its breaker was open. */
  readonly bypasses: number;
  /** Reads that did not ask the store: hits, and reads that joined another of the same key. */
  readonly savedReads: number;
  readonly fills: number;
  /** Fills that were refused, because the cache had a newer entry or the lease was over. */
  readonly fillsRejected: number;
  /** Keys written by this node whose entry was replaced or removed. */
  readonly writeThroughs: number;
  /** Keys written by this node of which the cache may not know. Their entries are out of date until they expire. */
  readonly writesMissed: number;
  /** Calls that failed or took too long. */
  readonly errors: number;
  /** Those of the errors that were timeouts. */
  readonly timeouts: number;
  readonly breaker: 'closed' | 'open' | 'half-open';
  readonly breakerOpened: number;
}
