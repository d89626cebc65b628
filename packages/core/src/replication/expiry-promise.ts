import { covers, EMPTY_VECTOR, type VersionVector } from '../record/causality/version-vector.ts';
import { type VersionedRecord, withChanges } from '../record/entries/record.ts';
import { expiryTimesOf } from '../record/view/key-parts.ts';

/**
 * A store's promise not to extend the TTL of values that had expired by a given time. An expired record may be removed only once
 * all its replicas have given that promise. Otherwise a partitioned replica could extend a value that the others remove. The
 * replicas would then diverge permanently, because an extension carries only the new expiry time, not the value itself.
 * Invariants:
 * - A promise is on disk before it is sent to any other store.
 * - It is sent together with the store's claims (replication watermarks). A peer relies on the promise only once it has
 * merged the writes that those claims cover, and so has every extension that was made before the promise.
 * - It binds the store regardless of later changes to its clock.
 */
export interface ExpiryPromise {
  /** The store treats every value that expires by this time as expired. In milliseconds since 1970; 0 promises nothing. */
  readonly pastMs: number;
  /**
   * A promise from before the cluster's clock was set back. Say that the clock wrongly showed 15:00 when the store
   * promised, and now shows 12:00. `ahead.pastMs` stays at 15:00, but binds only the older values: those whose writes
   * the version vector `seen` covers.
   */
  readonly ahead: { readonly pastMs: number; readonly seen: VersionVector };
}

export const NO_PROMISE: ExpiryPromise = { pastMs: 0, ahead: { pastMs: 0, seen: EMPTY_VECTOR } };

/**
 * Lowers a store's expiry promise to `pastMs` after the cluster's clock was set back. The old promise names a time that is now in the
 * future. Under it, a new value that expires before that time would count as expired at its first edit.
 *
 * The old promise still holds for the writes that `claims` covers, the highest claims that the store has sent so far. That is enough,
 * because peers rely on a promise only for records covered by the claims sent with it.
 */
export function lowerExpiryPromise(oldPromise: ExpiryPromise, pastMs: number, claims: VersionVector): ExpiryPromise {
  const earlierFuturePromiseMs = oldPromise.ahead.pastMs > pastMs ? oldPromise.ahead.pastMs : 0;
  return { pastMs, ahead: { pastMs: Math.max(oldPromise.pastMs, earlierFuturePromiseMs), seen: claims } };
}

/**
 * The time to use as "now" for an edit of the record, so that the edit keeps the store's expiry promise. Normally that is the clock's time,
 * `wallMs`. But the promise may cover a value that has not expired yet by this clock. The result is then that value's expiry time, so that
 * the edit sees it as expired.
 */
export function timeOfEdit(record: VersionedRecord, wallMs: number, { pastMs, ahead }: ExpiryPromise): number {
  if (wallMs >= pastMs && wallMs >= ahead.pastMs) return wallMs;
  const promisedExpiryMs = lastExpiryUpTo(record, pastMs);
  return Math.max(
    wallMs,
    promisedExpiryMs,
    wallMs >= ahead.pastMs ? 0 : lastExpiryUpTo(restrictedTo(record, ahead.seen), ahead.pastMs),
  );
}

function restrictedTo(record: VersionedRecord, seen: VersionVector): VersionedRecord {
  const siblings = record.siblings.filter(({ dot }) => covers(seen, dot));
  const changes = record.changes?.filter(({ dot }) => covers(seen, dot));
  return withChanges({ ...record, siblings }, changes);
}

/** The latest expiry time among the record's values that is not after `limitMs`; 0 if there is none. */
function lastExpiryUpTo(record: VersionedRecord, limitMs: number): number {
  return Math.max(0, ...expiryTimesOf(record).filter((endMs) => endMs <= limitMs));
}
