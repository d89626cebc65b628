// Computes the cache writes that follow a committed store update.

import { NO_SEQUENCE, type Sequence, type StoreId } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type { CacheWrite } from '../../ports/cache.ts';
import type { RecordWrite } from '../../ports/store.ts';

/**
 * The maximum number of writes in an update whose values are sent to the cache. Larger updates come from
 * replication or a purge, and no client waits for them. Their keys are only removed from the cache: sending
 * millions of values, few of which are cached, would slow down both sides.
 */
export const VALUES_SENT_MAX = 16;

/** A committed `Store.update`: the store's state before it, and the writes that it made. */
export interface CommittedUpdate {
  readonly store: StoreId;
  /** The sequence of the first record written. Each further record gets the next one. */
  readonly nextSequence: Sequence;
  /** The store's claims (replication watermarks) before the update. */
  readonly applied: VersionVector;
  /** A write whose `record` is `null` removes its key. */
  readonly writes: readonly RecordWrite[];
  /** The replication positions that the update has set. Each has, in `applied`, the new claim on one store. */
  readonly positions: ReadonlyMap<StoreId, StreamPosition> | undefined;
  readonly atMs: number;
}

/**
 * What to write to the cache after an update. A write without an `entry` evicts the key, whose record is too large. An
 * entry without a `record` caches that the key is absent.
 */
export function cacheWritesOf(update: CommittedUpdate, valueBytesMax: number): readonly CacheWrite[] {
  const claims = claimsAfter(update);
  let next: number = update.nextSequence;
  return update.writes.map(({ key, record }) => {
    // A removal has no sequence of its own, so it takes the preceding sequence. All earlier rows of the
    // key are at or below that sequence.
    const sequence = (record === null ? next - 1 : next++) as Sequence;
    if (record && record.length > valueBytesMax) return { key, entry: undefined };
    return { key, entry: { record: record ?? undefined, sequence, claims, atMs: update.atMs } };
  });
}

/** The store's claims after the update. They are a lower bound: other updates in the same commit may raise them. */
function claimsAfter({ store, nextSequence, applied, writes, positions }: CommittedUpdate): VersionVector {
  const claims = new Map(applied);
  for (const [origin, position] of positions ?? []) {
    if (position.applied > 0) claims.set(origin, position.applied);
    else claims.delete(origin);
  }
  const writtenCount = writes.filter(({ record }) => record !== null).length;
  const sequence = (nextSequence + writtenCount - 1) as Sequence;
  if (sequence > NO_SEQUENCE) claims.set(store, sequence);
  return claims;
}
