import type { PlacedRegion, Placement } from './layout.ts';

const COPIES = 3;

/**
 * The placement of a new namespace that asks for none: three copies, if the cluster has three stores. Two regions get equal shares if they
 * can, which makes four, because a region with a majority of its own takes the last strong writes with it when it is lost.
 */
export function defaultPlacement(regions: readonly PlacedRegion[]): Placement {
  const stores = regions.reduce((sum, region) => sum + region.stores.length, 0);
  if (regions.length >= COPIES || stores < COPIES) return 'all';
  const each = Math.ceil(COPIES / regions.length);
  return Object.fromEntries(regions.map((region) => [region.name, Math.min(each, region.stores.length)]));
}
