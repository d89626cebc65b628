import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'peers' | 'placement' | 'self' | 'status'>;

/**
 * The share of a namespace's replicas that this node reaches, from 0 to 1, with three decimals. A region counts by its replicas of each
 * key, not by its number of stores, so the side of a split that has the majority has more than half.
 */
export function reachOf({ placement, catalog, peers, self, status }: Dependencies, namespace: Namespace): number {
  const counted = placement.allStores().filter(({ name }) => !catalog.layout.isRetiredAndAway(name));
  let [reached, all] = [0, 0];
  for (const [region, stores] of Map.groupBy(counted, (one) => one.region)) {
    const serving = stores.filter(({ name }) =>
      name === self.store ? status.isStoreReachable : peers.isStoreServing(name),
    );
    const replicas = replicasPerRegion(namespace, region);
    reached += (replicas * serving.length) / stores.length;
    all += replicas;
  }
  return all === 0 ? 0 : Math.round((1_000 * reached) / all) / 1_000;
}
