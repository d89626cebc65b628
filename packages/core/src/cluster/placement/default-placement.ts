import type { Placement } from './layout.ts';
import { countMachines, type HostedStores } from './machines.ts';

const COPIES = 3;

type Region = HostedStores & { readonly name: string };

/**
 * The placement of a new namespace that specifies none: three replicas, if the cluster has three
 * stores. Two regions get equal shares if possible, which makes four replicas, because losing a region
 * that holds a majority by itself would lose the latest strong writes.
 * A region gets at most one replica per machine, because a second replica on a machine costs CPU time and is
 * lost with the first. Clusters created before that rule get at most one per store.
 */
export function defaultPlacement(regions: readonly Region[], oneCopyPer: 'machine' | 'store'): Placement {
  const stores = regions.reduce((sum, region) => sum + region.stores.length, 0);
  const roomIn = (region: Region): number => (oneCopyPer === 'machine' ? countMachines(region) : region.stores.length);
  if (regions.length >= COPIES || stores < COPIES || regions.every((region) => roomIn(region) === 1)) return 'all';
  const each = Math.ceil(COPIES / regions.length);
  return Object.fromEntries(regions.map((region) => [region.name, Math.min(each, roomIn(region))]));
}
