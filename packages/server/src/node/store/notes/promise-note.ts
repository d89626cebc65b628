import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { type ExpiryPromise, NO_PROMISE } from '@meridian/core/replication/expiry-promise';
import type { UpdateView } from '../../../ports/store.ts';

/**
 * The metadata entry with the store's `ExpiryPromise`: its promise not to extend the TTL of values that expired before some time. It is
 * stored so that it survives restarts and binds all nodes of a shared store.
 */
const NOTE = 'expiry-promise';

type Noted = readonly [pastMs: number, aheadPastMs: number, aheadSeen: readonly (readonly [StoreId, Sequence])[]];

export function notedPromise(notes: Pick<UpdateView, 'note'>): ExpiryPromise {
  const text = notes.note(NOTE);
  if (text === undefined) return NO_PROMISE;
  const [pastMs, aheadPastMs, seen] = JSON.parse(text) as Noted;
  return { pastMs, ahead: { pastMs: aheadPastMs, seen: new Map(seen) } };
}

/** Encodes the promise as a metadata entry, for `UpdateDecision.notes`. */
export function promiseNote({ pastMs, ahead }: ExpiryPromise): ReadonlyMap<string, string> {
  const noted: Noted = [pastMs, ahead.pastMs, [...ahead.seen]];
  return new Map([[NOTE, JSON.stringify(noted)]]);
}
