import { NO_SEQUENCE, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import type { Store } from '../../../ports/store.ts';
import { updateStreamPositions } from '../metadata/positions.ts';

// A store is bootstrapped by reading all records of its peers. This file tracks which peers were still bootstrapping
// themselves when they were read, because they may have more records once their own bootstrap is complete.

/**
 * Prefix of the metadata entries that mark a peer as read too early: this store bootstrapped from it while the peer
 * itself was still bootstrapping. There is one entry per peer. Its value is the peer's store id, or empty once the mark
 * is cleared.
 */
const READ_INCOMPLETE_PREFIX = 'taken-in-unfilled/';

function readIncompleteEntry(id: StoreId): string {
  return READ_INCOMPLETE_PREFIX + storeNameOf(id);
}

/**
 * Whether this store started to bootstrap from the peer `id` while that peer itself was still
 * bootstrapping. If so, the peer may have more records by now.
 */
export function wasReadWhileBootstrapping(store: Store, id: StoreId): boolean {
  return store.metadataEntry(readIncompleteEntry(id)) === id;
}

/**
 * Whether this store has read a peer that was bootstrapping under a new id: the peer has a metadata entry here, and is
 * known under several ids. That peer's disk may have been rolled back to a snapshot, so it may have sent values that
 * were deleted since.
 */
export function mayHaveReadRolledBackPeer(store: Store): boolean {
  const idsByStore = Map.groupBy(store.positions.keys(), readIncompleteEntry);
  return [...idsByStore].some(([entry, ids]) => ids.length > 1 && store.metadataEntry(entry) !== undefined);
}

/**
 * Marks on disk a peer that is itself still bootstrapping, so that this store reads it again once it has all its records. Call this before
 * asking the peer `id` for all its records. The mark is cleared only when the peer has finished, and is about to be read from the
 * beginning.
 *
 * The promise resolves when the change is durable. Returns `undefined` if nothing has to change.
 */
export function recordSourceBootstrapState(
  store: Store,
  id: StoreId,
  isSourceBootstrapped: boolean,
): Promise<void> | undefined {
  if (!isSourceBootstrapped)
    return wasReadWhileBootstrapping(store, id) ? undefined : store.setMetadataEntry(readIncompleteEntry(id), id);
  // `cursor` is where the peer's replication stream resumes. `isFilled` says that the stream was read to its end.
  const { cursor, isFilled: isRead } = store.positions.get(id) ?? START_POSITION;
  if (cursor > 0 || isRead || !wasReadWhileBootstrapping(store, id)) return undefined;
  return store.setMetadataEntry(readIncompleteEntry(id), '');
}

/**
 * Resets the replication cursor for the store `id`, so that its next stream starts from the beginning. This store's claim about `id` is
 * kept, because the writes that it covers are still merged here.
 */
export function resetStreamCursor(store: Store, id: StoreId): Promise<void> {
  return updateStreamPositions(store, (view) => [
    [id, { ...START_POSITION, applied: view.position(id)?.applied ?? NO_SEQUENCE }],
  ]);
}
