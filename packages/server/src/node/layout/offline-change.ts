// Checks a cluster file that differs from the agreed layout. No plan has validated such a change,
// because it was made while the nodes were stopped. It may *strand* keys: leave them without any replica that has
// their data.
// `placement.layout` is the file's layout, and `catalog.layout.latest` is the agreed one. The checks cover the
// *retained* namespaces: the live ones, and dropped ones that can still be restored.

import { MeridianError } from '@meridian/core/base/errors';
import { recordKey, type StoreName } from '@meridian/core/base/ids';
import { isSameLayout } from '@meridian/core/cluster/definitions/layout-definition';
import { hasReplicas, type PlacedRegion } from '@meridian/core/cluster/placement/layout';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { ALL_PARTITIONS } from '@meridian/core/cluster/placement/partition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { fingerprintOfRegions } from '../store/catalog/layout-fingerprint.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'hashes' | 'log' | 'losses' | 'placement' | 'store'>;

export interface ClusterFileChecks {
  rejectStrandingFile(): void;
  recordStrandedKeys(): Promise<void>;
}

export function buildClusterFileChecks(context: Dependencies): ClusterFileChecks {
  return {
    rejectStrandingFile: () => rejectStrandingFile(context),
    recordStrandedKeys: () => recordStrandedKeys(context),
  };
}

/**
 * Rejects a cluster file that still lists stores with a namespace's data, but has no store in any region of that
 * namespace's placement, as after renaming a region. Call this before anything is written to the store.
 * @throws LAYOUT_CONFLICT
 */
function rejectStrandingFile(context: Dependencies): void {
  const { catalog, placement } = context;
  const agreed = placementBeingReplaced(context);
  if (!agreed) return;
  const storesWithStrandedData = catalog
    .retainedNamespaces()
    .filter((namespace) => !hasReplicas(namespace.placement, placement.layout.regions))
    .flatMap((namespace) =>
      replicaSets(context, agreed, namespace)
        .flat()
        .map((store) => ({ namespace, store })),
    )
    .filter(({ store }) => isStoreStillAvailable(context, store));
  if (storesWithStrandedData.length === 0) return;
  const namespaces = distinct(storesWithStrandedData.map(({ namespace }) => namespace.name));
  const regions = distinct(storesWithStrandedData.flatMap(({ store }) => agreed.regionOfStore(store) ?? []));
  throw new MeridianError(
    'LAYOUT_CONFLICT',
    `The cluster file would leave these namespaces without replicas: ${namespaces.join(', ')}. Their stores are no longer in ${regions.join(', ')}. No data was changed. Start with the previous file, and move or purge these namespaces first.`,
    { namespaces },
  );
}

/**
 * Records a data loss if the file omits all replicas of some keys. That blocks their namespaces until an operator
 * accepts the loss. The file is not rejected, because the omitted stores may really be dead.
 * Call this at the end of the bootstrap that a changed file causes. All stores have the same file by then, so a wrong
 * file on a single node records no loss. The loss is also durable before this store votes for the new layout.
 */
async function recordStrandedKeys(context: Dependencies): Promise<void> {
  const { catalog, hashes, log, losses } = context;
  const agreed = placementBeingReplaced(context);
  if (!agreed) return;
  const stranded = catalog.retainedNamespaces().flatMap((namespace) =>
    replicaSets(context, agreed, namespace)
      .filter((stores) => !stores.some((store) => isStoreStillAvailable(context, store)))
      .flat()
      .map((store) => ({ namespace, store })),
  );
  if (stranded.length === 0) return;
  const stores = distinct(stranded.map(({ store }) => store));
  log.error(
    { event: 'layout.replicas_omitted', stores, namespaces: distinct(stranded.map(({ namespace }) => namespace.name)) },
    'the cluster file omits all replicas of some keys; restore the previous file, or run meridian layout accept-loss',
  );
  // `false`: the loss is not due to a rollback. `placedBy` names the layout under which those stores held the keys.
  const loss = losses.buildLoss(stores, distinct(stranded.map(({ namespace }) => namespace.id)), false);
  await losses.learn([{ ...loss, placedBy: fingerprintOfRegions(agreed.layout.regions, hashes) }]);
}

/**
 * The agreed placement, if the cluster file is about to replace it. After an online layout change (`running` is set),
 * cluster files never replace it.
 */
function placementBeingReplaced({ catalog, hashes, placement }: Dependencies): PlacementTable | undefined {
  const { latest } = catalog.layout;
  if (!latest || latest.running || isSameLayout(placement.layout, latest)) return undefined;
  return placementTableOf({ hashes, placement }, latest.regions);
}

/** The placement of keys under an agreed layout, which lists no nodes. */
export function placementTableOf(
  { hashes, placement }: Pick<Dependencies, 'hashes' | 'placement'>,
  placedRegions: readonly PlacedRegion[],
): PlacementTable {
  const regions = placedRegions.map((region) => ({ ...region, latitude: 0, longitude: 0, nodes: [] }));
  return new PlacementTable({ ...placement.layout, regions }, hashes.text);
}

/** The distinct sets of stores that hold keys of the namespace. */
function replicaSets({ catalog }: Dependencies, table: PlacementTable, namespace: Namespace): readonly StoreName[][] {
  const { id, partitionBy, placement } = namespace;
  const partitions = partitionBy === 'namespace' ? [catalog.partitionIn(namespace, recordKey(id, ''))] : ALL_PARTITIONS;
  const distinctReplicaLists = new Set(partitions.map((partition) => table.replicas(placement, partition)));
  return [...distinctReplicaLists].map((replicas) => replicas.map(({ store }) => store));
}

/**
 * Whether the store's data remains available under the new cluster file. A retired store (one that was declared lost)
 * does not count even if the file lists it, because a bootstrap does not copy from it.
 */
function isStoreStillAvailable({ catalog, placement }: Dependencies, store: StoreName): boolean {
  return placement.regionOfStore(store) !== undefined && !catalog.layout.isRetiredAndAway(store);
}

function distinct<Name extends string>(names: readonly Name[]): Name[] {
  return [...new Set(names)].sort();
}
