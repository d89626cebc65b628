import type { StoreName } from '@meridian/core/base/ids';
import { filterByAnyPartition } from '@meridian/core/cluster/placement/by-placement';
import type { LayoutSide } from '@meridian/core/cluster/placement/layout-phases';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Partition } from '@meridian/core/cluster/placement/partition';
import type { Catalog } from './catalog.ts';

/**
 * Returns the namespaces that lose keys if `store` is retired (declared lost), because all other replicas of
 * those keys are already retired. Without `store`, returns the namespaces that have already lost all replicas of
 * some keys. During a layout change, `side` selects the old or the new replicas.
 */
export function namespacesLostWith(
  catalog: Catalog,
  store: StoreName | undefined,
  side?: LayoutSide,
): readonly string[] {
  const isRetired = (name: StoreName): boolean => name === store || catalog.layout.isRetiredAndAway(name);
  const losesAllReplicas = (namespace: Namespace, partition: Partition): boolean => {
    const replicas = catalog.replicasOfPartition(namespace, partition, side);
    return (
      replicas.some((replica) => store === undefined || replica.store === store) &&
      replicas.every((replica) => isRetired(replica.store))
    );
  };
  return filterByAnyPartition(catalog.all(), losesAllReplicas).map(({ name }) => name);
}
