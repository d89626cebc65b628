import type { RegionName } from '../../base/ids.ts';

/**
 * Whether a node in the region `relay` may carry the connection between nodes of two regions. `allowed` is what the cluster file says, and
 * without it all regions are. Traffic within a region never leaves it.
 */
export function mayRelay(
  relay: RegionName,
  [one, other]: readonly [RegionName, RegionName],
  allowed: readonly string[] | undefined,
): boolean {
  return (one !== other || relay === one) && (allowed?.includes(relay) ?? true);
}
