import type { StoreName } from '@meridian/core/base/ids';
import { PARTITIONS, type Partition } from '@meridian/core/cluster/placement/partition';
import type { ClusterView } from '../store/context.ts';

type Namespaces = ReturnType<ClusterView['catalog']['all']>;

/**
 * Whether backups of only these stores would be enough to restore all keys of the namespaces. That requires one
 * replica of each eventual key, and a majority of the replicas of each strong key.
 */
export function storesCoverNamespaces(
  namespaces: Namespaces,
  stores: ReadonlySet<StoreName | undefined>,
  { catalog, peers, self }: Pick<ClusterView, 'catalog' | 'peers' | 'self'>,
): boolean {
  if (stores.has(self.store) && peers.otherStores().every(([store]) => stores.has(store))) return true;
  const onePerPlacement = new Map(namespaces.map((one) => [JSON.stringify([one.mode, one.placement]), one]));
  for (const namespace of onePerPlacement.values())
    for (let partition = 0; partition < PARTITIONS; partition++) {
      const replicas = catalog.replicasOfPartition(namespace, partition as Partition);
      const backedUpCount = replicas.filter(({ store }) => stores.has(store)).length;
      if (backedUpCount <= (namespace.mode === 'strong' ? replicas.length / 2 : 0)) return false;
    }
  return true;
}

export const filterStrongNamespaces = (namespaces: Namespaces): Namespaces =>
  namespaces.filter(({ mode }) => mode === 'strong');
