import { NO_SEQUENCE, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { START_POSITION } from '@meridian/core/replication/change-stream';
import type { Store } from '../../../ports/store.ts';
import { updateStreamPositions } from '../metadata/positions.ts';

// A store is bootstrapped by reading all records of its peers. A peer that is itself still bootstrapping may gain more
// records after it was read. Such a peer is therefore *marked* on this store's disk. If the peer finishes while this
// store is still bootstrapping, it is read again from the beginning, and its mark is cleared.

/**
 * A mark is a metadata entry, named by this prefix and the peer's store name. Its value is the peer's store id.
 * Clearing the mark leaves the entry with an empty value.
 */
const READ_INCOMPLETE_PREFIX = 'taken-in-unfilled/';

function readIncompleteEntry(id: StoreId): string {
  return READ_INCOMPLETE_PREFIX + storeNameOf(id);
}

/** Whether the peer `id` is marked, and so may have records that this store has not read. */
export function wasReadWhileBootstrapping(store: Store, id: StoreId): boolean {
  return store.metadataEntry(readIncompleteEntry(id)) === id;
}

/**
 * Whether this store may have copied deleted values from a peer whose disk was rolled back to a snapshot. Such a peer
 * takes a new id and bootstraps again, and until then has the snapshot's old values. So the suspects are the peers
 * that were ever marked, and that have replication positions here under several ids.
 */
export function mayHaveReadRolledBackPeer(store: Store): boolean {
  const idsByStore = Map.groupBy(store.positions.keys(), readIncompleteEntry);
  return [...idsByStore].some(([entry, ids]) => ids.length > 1 && store.metadataEntry(entry) !== undefined);
}

/**
 * Call this before asking the peer `id` for all its records. Marks the peer if it is still bootstrapping. Clears the
 * mark if the peer has finished, and is about to be read from the beginning.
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
 * Resets the replication cursor for the store `id`, so that its next stream starts from the beginning. This store's
 * claim about `id` (`applied`) is kept, because the writes that the claim covers are still merged here.
 */
export function resetStreamCursor(store: Store, id: StoreId): Promise<void> {
  return updateStreamPositions(store, (view) => [
    [id, { ...START_POSITION, applied: view.position(id)?.applied ?? NO_SEQUENCE }],
  ]);
}
