import { type Sequence, type StoreId, type StoreName, storeNameOf } from '../../base/ids.ts';
import { join, sequenceIn, type VersionVector } from '../../record/causality/version-vector.ts';
import type { VersionedRecord } from '../../record/entries/record.ts';

/**
 * A session token is a version vector over all keys. It maps a store to a sequence: the session has seen, or depends on, that store's
 * writes up to that sequence. A replica serves the session only once it has merged all those writes. This gives read-your-writes,
 * monotonic reads, monotonic writes and writes-follow-reads (Terry et al., *Session guarantees for weakly consistent replicated data*,
 * 1994).
 */
export type SessionToken = VersionVector;

/**
 * Writes that every store has are *settled*. To stay small, a token omits them, and has the single entry `SETTLED: 1`
 * instead, which means "requires all settled writes". Any store that still has its data meets that requirement, but
 * one with a new or rolled-back disk does not. The name looks like a store id, so that tokens and exports keep their
 * formats.
 */
export const SETTLED = '0.settled' as StoreId;

/** Replaces the entries that `settled` covers with the single entry `SETTLED`. */
export function withoutSettled(token: SessionToken, settled: VersionVector): SessionToken {
  const unsettledEntries = new Map<StoreId, Sequence>();
  for (const [store, sequence] of token)
    if (sequence > sequenceIn(settled, store)) unsettledEntries.set(store, sequence);
  return unsettledEntries.size === token.size ? token : unsettledEntries.set(SETTLED, 1 as Sequence);
}

/**
 * Whether a replica has merged all writes in a session token, and so may serve the session. `appliedOf` gives the sequence up to
 * which it has merged a store's writes. Stores that are not replicas of the key are ignored, because they never write that key.
 * `appliedOf(SETTLED)` must be 1 if the replica has all settled writes.
 */
export function coversSession(
  appliedOf: (store: StoreId) => number,
  token: SessionToken,
  holdsKey: (store: StoreName) => boolean,
): boolean {
  for (const [store, sequence] of token) {
    if (appliedOf(store) < sequence && (store === SETTLED || holdsKey(storeNameOf(store)))) return false;
  }
  return true;
}

/**
 * The session token after a read: the old token, merged with the record's version vector and with the session tokens of the clients
 * that wrote the record's values and changes. After a write, callers add the write's dot with `withDot` instead.
 */
export function tokenAfterRead(token: SessionToken, record: VersionedRecord | undefined): SessionToken {
  if (!record) return token;
  let joined = join(token, record.vector);
  for (const sibling of record.siblings) joined = join(joined, sibling.session);
  if (record.changes)
    for (const change of record.changes.keyLevelChanges) if ('session' in change) joined = join(joined, change.session);
  return joined;
}
