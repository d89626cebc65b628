// At the end of a layout change, watchers move to the new replicas, and need a watermark for each. In a strong
// namespace, the first watermark for an added store comes later than a change with little to copy would end. Watchers
// cannot keep their sources for longer by themselves, because the old replicas then delete the keys that have moved.
// So the change waits (rule 13 of docs/internals/watch.md).

import type { NamespaceId } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';
import type { Watermarks } from './watermarks.ts';

/** Whether this store serves watchers of a strong namespace, and has no watermark for a store that they may move to. */
export function awaitsWatermark(
  { catalog, peers }: Pick<NodeContext, 'catalog' | 'peers'>,
  watermarks: Pick<Watermarks, 'watermarkFor'>,
  isWatchedAtThisNode: (id: NamespaceId) => boolean,
): boolean {
  // One node does a shared store's work in a layout change, and does not know what is watched at the others.
  const mayBeWatched = (id: NamespaceId): boolean => isWatchedAtThisNode(id) || peers.nodesSharingOwnStore().length > 0;
  const lacksEntry = (namespace: Namespace): boolean =>
    peers.otherStores().some(([name]) => {
      const peer = peers.isStoreServing(name) ? peers.bestNodeOfStore(name) : undefined;
      if (!peer?.storeId || replicasPerRegion(namespace, peer.region) === 0) return false;
      return !watermarks.watermarkFor(namespace).has(peer.storeId);
    });
  return catalog
    .all()
    .some((namespace) => namespace.mode === 'strong' && mayBeWatched(namespace.id) && lacksEntry(namespace));
}
