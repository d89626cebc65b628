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
 * Whether this store had left the cluster, is being added again with its old disk, and has not yet taken a new id.
 * Such a store needs a new id, because its claims date from before it left, and still cover the keys that
 * it handed off and deleted. It would drop incoming records of those keys as already seen, including its
 * own old writes. With a new id, it is bootstrapped like a new store.
 */
export function mustRejoin({ store, self, catalog }: Dependencies, { since }: RunningLayout): boolean {
  // An epoch is the number of a layout phase, and `since` is the one in which this change began. A disk that has
  // recorded an earlier epoch was in the cluster before. A new disk has recorded none, which reads as 0.
  const epochBefore = readLayoutEpoch(store);
  const wasAway = catalog.layoutChange?.isAddedStore(self.store) === true && epochBefore > 0 && epochBefore < since;
  return wasAway && store.metadataEntry(METADATA_NAME) !== String(since);
}

/**
 * Gives a store that rejoins the cluster a new id, which makes it bootstrap again. It takes part in the phases of the layout change only
 * after it has that id.
 */
export function rejoin({ store }: Dependencies, identity: StoreIdentity, { since }: RunningLayout): void {
  identity.takeNewIdAfterRejoin(() => store.setMetadataEntry(METADATA_NAME, String(since)));
}
