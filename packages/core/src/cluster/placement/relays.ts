import type { RegionName } from '../../base/ids.ts';

/**
 * Whether a node in the region `relay` may relay the connection between nodes of two regions. `allowed` lists the relay regions
 * from the cluster file. If it is unset, all regions are allowed. Traffic within a region never leaves that region.
 */
export function mayRelay(
  relay: RegionName,
  [one, other]: readonly [RegionName, RegionName],
  allowed: readonly string[] | undefined,
): boolean {
  return (one !== other || relay === one) && (allowed?.includes(relay) ?? true);
}
