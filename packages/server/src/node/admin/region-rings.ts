import type { StoreName } from '@meridian/core/base/ids';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { ALL_PARTITIONS, PARTITIONS } from '@meridian/core/cluster/placement/partition';
import type { RegionRings, RingStore } from '../service/status.ts';
import type { NodeContext } from '../store/context.ts';

/**
 * A store's partitions. `held`: it is a replica, or will be after the current layout change. `owned`: it is also the
 * first replica in its region. `arriving` and `leaving`: the change moves the partition to or from the store.
 */
type PartitionLists = Record<Exclude<keyof RingStore, 'name'>, number[]>;

/**
 * Lists a namespace's partitions per store, grouped by region, for operators. During a layout change, the result covers
 * the stores of both layouts.
 */
export function listPartitionsByStore(
  { catalog, placement }: Pick<NodeContext, 'catalog' | 'placement'>,
  namespace: Namespace,
): RegionRings {
  const layouts = catalog.layoutChange?.layouts ?? [placement.layout];
  const stores = new Map(
    layouts
      .flatMap(({ regions }) => regions.flatMap((region) => region.stores))
      .map(({ name, region }) => {
        const lists: PartitionLists = { owned: [], held: [], arriving: [], leaving: [] };
        return [name, { name, region, lists }];
      }),
  );
  for (const partition of ALL_PARTITIONS) {
    const add = (store: StoreName, list: keyof PartitionLists) => stores.get(store)?.lists[list].push(partition);
    const oldReplicas = catalog.replicasOfPartition(namespace, partition, 'before');
    const newReplicas = catalog.replicasOfPartition(namespace, partition, 'after');
    for (const [at, { store, region }] of newReplicas.entries()) {
      add(store, 'held');
      if (newReplicas[at - 1]?.region !== region) add(store, 'owned');
      if (!includesStore(oldReplicas, store)) add(store, 'arriving');
    }
    for (const { store } of oldReplicas) if (!includesStore(newReplicas, store)) add(store, 'leaving');
  }
  const regions = [...Map.groupBy(stores.values(), ({ region }) => region)].map(([region, members]) => ({
    name: region,
    stores: members.map(({ name, lists }) => ({ name, ...lists })),
  }));
  return { namespace: namespace.name, partitions: PARTITIONS, regions };
}

function includesStore(replicas: readonly Replica[], name: StoreName): boolean {
  return replicas.some(({ store }) => store === name);
}
