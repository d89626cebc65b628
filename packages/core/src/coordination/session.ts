import type { VersionedRecord } from '../causality/record.ts';
import { join, type VersionVector } from '../causality/version-vector.ts';
import { type StoreId, type StoreName, storeNameOf } from '../ids.ts';

/**
 * The token of a session is a vector. For each store in it, the session has seen, or depends on, all dots up to that one. A replica
 * serves the session only if its `applied` covers the token. This gives the four guarantees of Terry et al., *Session guarantees for
 * weakly consistent replicated data*, 1994.
 */
export type SessionToken = VersionVector;

/** Whether a replica with these claims may serve this session. Stores that hold no replica of the key do not matter: they make no dots for it. */
export function coversSession(
  appliedOf: (store: StoreId) => number,
  token: SessionToken,
  holdsKey: (store: StoreName) => boolean,
): boolean {
  for (const [store, sequence] of token) {
    if (appliedOf(store) < sequence && holdsKey(storeNameOf(store))) return false;
  }
  return true;
}

/** The token after a read: adds the record itself and what the writers of its values had seen. After a write, `withDot` adds that write. */
export function tokenAfterRead(token: SessionToken, record: VersionedRecord | undefined): SessionToken {
  if (!record) return token;
  let joined = join(token, record.vector);
  for (const sibling of record.siblings) joined = join(joined, sibling.session);
  return joined;
}
