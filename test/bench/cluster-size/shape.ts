import type { Layout, Placement } from '@meridian/core/cluster/placement/layout';
import { layoutOf } from '../../simulation/cluster/layouts.ts';

/** A cluster in which each region has the same number of stores, and each store one node. */
export interface Shape {
  readonly regions: readonly string[];
  readonly storesPerRegion: number;
}

const REGIONS = ['us-east', 'eu-central', 'ap-northeast', 'us-west', 'sa-east'];
/** All nodes ping each other, so the time that a simulation takes grows with the square of this number. */
const STORES_MAX = 100;

/**
 * Reads a text such as `3x9`, which means three regions of nine stores.
 * @throws Error
 */
export function shapeOf(text: string): Shape {
  const [regions = 0, storesPerRegion = 0] = /^\d+x\d+$/.test(text) ? text.split('x').map(Number) : [];
  if (regions < 3 || regions > REGIONS.length || storesPerRegion < 1 || regions * storesPerRegion > STORES_MAX)
    throw new Error(
      `--shape: expected REGIONSxSTORES, such as 3x9, with 3 to ${REGIONS.length} regions and up to ${STORES_MAX} stores in all`,
    );
  return { regions: REGIONS.slice(0, regions), storesPerRegion };
}

export function storesIn({ regions, storesPerRegion }: Shape): number {
  return regions.length * storesPerRegion;
}

/** `joined` more stores are in the first region. */
export function layoutIn({ regions, storesPerRegion }: Shape, joined = 0): Layout {
  return layoutOf(regions.map((name, at) => [name, storesPerRegion + (at === 0 ? joined : 0)]));
}

/** So many replicas in each region, as far as it has stores. */
export function placementIn({ regions, storesPerRegion }: Shape, replicas = 1): Placement {
  return Object.fromEntries(regions.map((name) => [name, Math.min(replicas, storesPerRegion)]));
}
