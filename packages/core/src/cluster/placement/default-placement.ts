import type { Placement } from './layout.ts';
import { countMachines, type HostedStores } from './machines.ts';

const COPIES = 3;

type Region = HostedStores & { readonly name: string };

/**
 * The placement of a new namespace that specifies none. It aims for at least three replicas. With three or more
 * regions, or fewer than three stores, it is `all`: one replica per region. A single region gets three replicas. Two
 * regions get two each if possible, because if one region held a majority by itself, losing that region would lose
 * the latest strong writes.
 * A region gets at most one replica per machine, because a second replica on a machine costs CPU time and is
 * lost with the first.
 */
export function defaultPlacement(regions: readonly Region[]): Placement {
  const stores = regions.reduce((sum, region) => sum + region.stores.length, 0);
  if (regions.length >= COPIES || stores < COPIES || regions.every((region) => countMachines(region) === 1))
    return 'all';
  const replicasPerRegion = Math.ceil(COPIES / regions.length);
  return Object.fromEntries(regions.map((region) => [region.name, Math.min(replicasPerRegion, countMachines(region))]));
}
