import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { type ExpiryPromise, NO_PROMISE } from '@meridian/core/replication/expiry-promise';
import type { UpdateView } from '../../../ports/store.ts';

/**
 * The metadata entry with the store's `ExpiryPromise`: its promise not to extend the TTL of values that expired before
 * some time. Peers rely on that promise to garbage-collect those values. It is stored so that it survives restarts and
 * binds all nodes of a shared store.
 */
const EXPIRY_PROMISE_ENTRY = 'expiry-promise';

/**
 * The store treats every value that expires by `pastMs` as expired.
 * The other two fields keep a promise that was made while the cluster's clock ran ahead. For example, the clock said
 * 13:00 at 12:00, so `aheadPastMs` is about 13:00. That time applies only to the writes in the version vector
 * `aheadSeen`, so that values written after the clock was corrected do not expire early.
 */
type StoredPromise = readonly [
  pastMs: number,
  aheadPastMs: number,
  aheadSeen: readonly (readonly [StoreId, Sequence])[],
];

export function readExpiryPromise(metadata: Pick<UpdateView, 'metadataEntry'>): ExpiryPromise {
  const text = metadata.metadataEntry(EXPIRY_PROMISE_ENTRY);
  if (text === undefined) return NO_PROMISE;
  const [pastMs, aheadPastMs, seen] = JSON.parse(text) as StoredPromise;
  return { pastMs, ahead: { pastMs: aheadPastMs, seen: new Map(seen) } };
}

/** Encodes the promise as a metadata entry, for `UpdateDecision.metadataEntries`. */
export function encodeExpiryPromiseEntry({ pastMs, ahead }: ExpiryPromise): ReadonlyMap<string, string> {
  const stored: StoredPromise = [pastMs, ahead.pastMs, [...ahead.seen]];
  return new Map([[EXPIRY_PROMISE_ENTRY, JSON.stringify(stored)]]);
}
