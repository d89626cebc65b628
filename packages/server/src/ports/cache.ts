// The interface to an external cache, such as Redis, in front of a store. To *fill* is to cache a record that was read
// from the store. To *write* is to update the cache after a commit.

import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';

/** A cached snapshot of a key's record in a store. */
export interface CacheEntry {
  /** `undefined`: there was no record. */
  readonly record: Uint8Array | undefined;
  /**
   * The sequence of the key's last write. Without a record, a sequence that the store had reached when the key was
   * found absent: 90 means that any record written up to sequence 90 has been removed.
   */
  readonly sequence: Sequence;
  /**
   * How far the store had merged each store's writes when the entry was made, including its own sequence. They are
   * captured before the record is read, or in the transaction that writes it.
   */
  readonly claims: VersionVector;
  /** When the claims were captured, in milliseconds since 1970 by that node's clock. */
  readonly atMs: number;
}

declare const brand: unique symbol;
/** Permission to store an entry for a key that had none. It ends as soon as anything else happens to the key. */
export type CacheLease = string & { readonly [brand]: 'CacheLease' };

/**
 * The result of a lookup: an entry or a lease. If there is neither, the lookup failed for this key, and the cache
 * accepts no entry.
 */
export interface CacheLookup {
  readonly entry?: CacheEntry;
  readonly lease?: CacheLease;
}

/** An entry to put into the cache, after its record was read from the store. */
export interface CacheFill {
  readonly key: RecordKey;
  readonly entry: CacheEntry;
  /**
   * The lease that `lookup` returned before the store was read. `undefined` if it returned an entry, which this fill
   * replaces.
   */
  readonly lease: CacheLease | undefined;
}

export interface CacheWrite {
  readonly key: RecordKey;
  /** The key's entry after a commit. `undefined`: only remove the cached entry. */
  readonly entry: CacheEntry | undefined;
}

/**
 * The result of a fill or a write, for one key:
 * - `kept`: the new entry was stored
 * - `younger`: the cache has an entry that is as new or newer, and keeps it
 * - `absent`: the cache has neither an entry nor a lease that it could replace
 * - `dropped`: the entry was removed
 */
export type CacheOutcome = 'kept' | 'younger' | 'absent' | 'dropped';

/** The cache did not respond, or its response was invalid. The message has no key, value or password. */
export class CacheFailedError extends Error {
  override readonly name = 'CacheFailedError';
}

/** The server is no longer the primary. It may still serve reads, but its entries cannot be updated. */
export class CacheDemotedError extends CacheFailedError {}

/**
 * A cache that the nodes of a store share. Entries belong to a store id. A store that lost data takes a new id, so its
 * old entries are never used again. `test/conformance/cache.ts` checks each adapter for these guarantees:
 * - a key without an entry can only be filled with a lease, which ends with the first entry, removal or expiry. So a
 * node that was paused between its read and its fill cannot store a record from before a write
 * - an older entry never replaces a newer one. The higher `sequence` wins, then "no record", then the later claims and
 * time
 * - a record never replaces a cached "no record", even with a higher sequence. Say "no record" has sequence 90. A
 * record with 95 may have been written and removed again before the key was found absent. The entry is dropped instead
 * - entries may disappear at any time, which only causes a miss
 * Each call is one round trip, however many keys it has, and returns results in the order of the keys.
 * Callers set their own timeouts. An abandoned call may still take effect.
 */
export interface Cache {
  /**
   * Returns each key's entry, or a lease that lasts a few seconds. If another node has a lease for the key, that
   * lease is returned, and all nodes may use it. `knownSequence` is the store's sequence as the caller knows it.
   * Writes up to that sequence do not end the lease, because its holder sees them in the store.
   * @throws CacheFailedError if the lookup failed for every key
   */
  lookup(store: StoreId, knownSequence: Sequence, keys: readonly RecordKey[]): Promise<readonly CacheLookup[]>;
  /** @throws CacheFailedError */
  fill(store: StoreId, fills: readonly CacheFill[]): Promise<readonly CacheOutcome[]>;
  /**
   * Replaces an entry, or ends a lease. Does nothing for keys that have neither, because nobody is reading them.
   * @throws CacheFailedError
   */
  write(store: StoreId, writes: readonly CacheWrite[]): Promise<readonly CacheOutcome[]>;
  /**
   * Resolves if the cache can serve the calls above.
   * @throws CacheFailedError
   */
  probe(): Promise<void>;
  /** Calls in flight fail. */
  close(): Promise<void>;
}

/** Counted since startup. */
export interface CacheMetrics {
  /** Reads served from an entry. */
  readonly hits: number;
  /** Reads that found no entry, or an expired one. */
  readonly misses: number;
  /** Reads that found an entry that was too stale for them. */
  readonly staleRejections: number;
  /** Reads that bypassed the cache, because its circuit breaker was open. */
  readonly bypasses: number;
  /** Reads that did not query the store: hits, and reads coalesced with another read of the same key. */
  readonly savedReads: number;
  readonly fills: number;
  /** Fills that were rejected, because the cache had a newer entry or the lease had ended. */
  readonly fillsRejected: number;
  /** Keys written by this node whose entry was replaced or removed. */
  readonly writeThroughs: number;
  /** Keys written by this node whose writes the cache may have missed. Their entries are stale until they expire. */
  readonly writesMissed: number;
  /** Calls that failed or timed out. */
  readonly errors: number;
  /** The subset of `errors` that were timeouts. */
  readonly timeouts: number;
  readonly breaker: 'closed' | 'open' | 'half-open';
  readonly breakerOpened: number;
}
