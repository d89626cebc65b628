import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'peers' | 'placement' | 'self' | 'status'>;

/**
 * The fraction of a namespace's replicas that this node can reach, from 0 to 1, with three decimals. Watchers are told
 * it, so that a client can look for a better-connected node. A region is weighted by its replicas per key, not by its
 * number of stores, so the majority side of a network partition has more than half.
 */
export function reachableReplicaFraction(
  { placement, catalog, peers, self, status }: Dependencies,
  namespace: Namespace,
): number {
  // A store that was retired (declared permanently lost) and has not returned does not count.
  const activeStores = placement.allStores().filter(({ name }) => !catalog.layout.isRetiredAndAway(name));
  let [reachableReplicas, allReplicas] = [0, 0];
  for (const [region, stores] of Map.groupBy(activeStores, (one) => one.region)) {
    const reachableStores = stores.filter(({ name }) =>
      name === self.store ? status.isStoreReachable : peers.isStoreServing(name),
    );
    const replicas = replicasPerRegion(namespace, region);
    reachableReplicas += (replicas * reachableStores.length) / stores.length;
    allReplicas += replicas;
  }
  return allReplicas === 0 ? 0 : Math.round((1_000 * reachableReplicas) / allReplicas) / 1_000;
}
