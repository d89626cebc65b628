import { type RecordKey, type RegionName, recordKey, type StoreName } from '@meridian/core/base/ids';
import { preferenceList } from '@meridian/core/cluster/placement/by-distance';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { roundMs } from '../runtime/timing.ts';
import type { RingResult } from '../service/status.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'hashes' | 'peers' | 'placement' | 'self'>;

/**
 * Explains a key's placement, for `/ring`. Lists the key's replicas in the order in which this node queries them, each
 * with the reason for its position.
 */
export function describeKeyPlacement(context: Dependencies, namespace: Namespace, plainKey: string): RingResult {
  const { catalog, hashes, peers, placement, self } = context;
  const key: RecordKey = recordKey(namespace.id, plainKey);
  const partition = partitionOf(hashes.text, key, namespace.partitionBy);
  const ordered = preferenceList(catalog.replicasIn(namespace, key), self, (region) => peers.rttMs(region));
  const preference = ordered.map(({ store, region }) => ({
    store,
    region,
    nodes: placement.nodesOf(store).map(({ name }) => name),
    reachable: store === self.store || peers.isStoreLive(store),
    why: placementReason(context, store, region, partition),
  }));
  return {
    key: plainKey,
    namespace: namespace.name,
    partition,
    placement: namespace.placement,
    preferenceList: preference,
  };
}

function placementReason(
  { self, peers, placement }: Dependencies,
  store: StoreName,
  region: RegionName,
  partition: number,
): string {
  const stores = placement.storesOf(region).length;
  const ringPosition =
    stores === 1
      ? `the only store of ${region}`
      : `one of ${stores} stores of ${region}, next on its ring from partition ${partition}`;
  if (store === self.store) return `${ringPosition}; this node's own store`;
  if (region === self.region) return `${ringPosition}; this node's own region`;
  const rttMs = peers.rttMs(region);
  // `peers.rttMs` returns 10,000 for a region whose round trip has not been measured.
  return `${ringPosition}; round trip ${rttMs >= 10_000 ? 'unknown' : `${roundMs(rttMs)} ms`}`;
}
