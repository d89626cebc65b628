import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import type { NodeContext } from '../../store/context.ts';
import type { StoreIdentity } from '../../store/identity/identity.ts';
import { readLayoutEpoch } from '../../store/metadata/layout-metadata.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'self' | 'store'>;

/**
 * Marks that this store, which had left the cluster and is being added again, has taken its new id. This
 * metadata entry holds the id of the layout change that adds the store (`RunningLayout.since`).
 */
const METADATA_NAME = 'rejoined-since';

/**
 * Whether this store is being added with a disk that was used before, and has not yet taken a new id. Its rows may be
 * of keys that were deleted since. Its claims may cover keys that it has handed off and erased, so it would drop their
 * records as already seen. With a new id, it is bootstrapped again, and removes what the other stores have deleted.
 */
export function mustRejoin(
  { store, self, catalog }: Dependencies,
  { since }: RunningLayout,
  hadRowsAtStart: boolean,
): boolean {
  // An epoch is the number of a layout phase, and `since` is the one in which this change began. A disk that has
  // taken part in no online change has recorded none, which reads as 0.
  const epochBefore = readLayoutEpoch(store);
  const wasUsed = epochBefore < since && (epochBefore > 0 || hadRowsAtStart);
  const wasAway = wasUsed && catalog.layoutChange?.isAddedStore(self.store) === true;
  return wasAway && store.metadataEntry(METADATA_NAME) !== String(since);
}

/**
 * Gives a store that rejoins the cluster a new id, which makes it bootstrap again. It takes part in the phases of the layout change only
 * after it has that id.
 */
export function rejoin({ store }: Dependencies, identity: StoreIdentity, { since }: RunningLayout): void {
  identity.takeNewIdAfterRejoin(() => store.setMetadataEntry(METADATA_NAME, String(since)));
}
