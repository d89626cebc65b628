// The cluster layout (regions, stores and nodes), namespace placements, and the fingerprint that identifies a layout.

import { compareKeys, type NodeName, type RegionName, type StoreName } from '../../base/ids.ts';

export interface LayoutNode {
  readonly name: NodeName;
  readonly region: RegionName;
  readonly store: StoreName;
  /** The address of the REST API, as host:port. */
  readonly http: string;
  /** The address for other nodes, as host:port. */
  readonly peer: string;
}

export interface LayoutStore {
  readonly name: StoreName;
  readonly region: RegionName;
  /**
   * The weight of the store, above 0. The store's share of its region's data is its capacity divided by the sum of the capacities in that
   * region.
   */
  readonly capacity: number;
  /**
   * A tuning factor that balances the data among a region's stores. The hash ring treats the store as if
   * it had `capacity * correction`. The default is 1. It is needed because the ring balances only the
   * first replica of each partition. plan/even-out.ts computes it.
   */
  readonly correction?: number;
  /** The layout version in which the store was added. Each change to the stores is a new version. The default is 1. */
  readonly joined?: number;
  /** A failure domain within the region. The replicas of a key are placed in different zones as far as possible. */
  readonly zone?: string | undefined;
}

/**
 * A past entry of a region's list of stores: the store was removed, or its capacity was changed. The layout keeps such entries because the
 * current hash ring is computed by replaying all changes of the stores since the first ring.
 */
export interface FormerStore extends LayoutStore {
  /** The layout version in which the store was removed. It is greater than `joined`. */
  readonly left: number;
}

/** The fields of a region that determine which of its stores hold a key. */
export interface PlacedRegion {
  readonly name: RegionName;
  readonly stores: readonly LayoutStore[];
  readonly formerStores?: readonly FormerStore[];
  /** The stores that do not vote on the metadata (voters.ts). Only an online layout change sets it. */
  readonly nonVoters?: readonly StoreName[];
}

/**
 * The layout version since which the store has been in its region without interruption. A capacity change is
 * recorded as leaving and joining in the same version, and does not count as an interruption.
 */
export function memberSince({ name, joined = 1 }: LayoutStore, formerStores: readonly FormerStore[] = []): number {
  const previousEntry = formerStores.find((former) => former.name === name && former.left === joined);
  return previousEntry ? memberSince(previousEntry, formerStores) : joined;
}

export interface LayoutRegion extends PlacedRegion {
  readonly latitude: number;
  readonly longitude: number;
  readonly nodes: readonly LayoutNode[];
}

/**
 * The versioned description of the cluster that all nodes share. Every node computes the same placement from the same
 * layout.
 */
export interface Layout {
  readonly version: number;
  readonly cluster: string;
  readonly regions: readonly LayoutRegion[];
}

/**
 * A namespace's replication factor in each region. `all` is one replica in each region of the layout.
 * Regions that are not listed have none.
 */
export type Placement = 'all' | Readonly<Record<string, number>>;

/** The maximum number of replicas of a key in one region. More would make quorums slow. */
export const REPLICAS_PER_REGION_MAX = 16;

/** Whether two placements give each region the same number of replicas. `all` equals only `all`. */
export function isSamePlacement(one: Placement, other: Placement): boolean {
  if (one === 'all' || other === 'all') return one === other;
  const regions = [...Object.keys(one), ...Object.keys(other)];
  return regions.every((region) => (one[region] ?? 0) === (other[region] ?? 0));
}

/** Whether keys with this placement have a replica in one of these regions. */
export function hasReplicas(placement: Placement, regions: readonly PlacedRegion[]): boolean {
  return regions.some(
    ({ name, stores }) =>
      stores.length > 0 && (placement === 'all' || (Object.hasOwn(placement, name) && placement[name]! > 0)),
  );
}

export type PlacementCheck = { readonly placement: Placement } | { readonly problem: string };

/**
 * Validates a placement from a request, given as parsed JSON. A valid placement lists only regions of the layout, each with an
 * integer from 0 to `REPLICAS_PER_REGION_MAX`, and has at least one replica. Otherwise `problem` describes the error.
 */
export function checkPlacement(placement: unknown, layout: Layout): PlacementCheck {
  if (placement === 'all') return { placement };
  if (typeof placement !== 'object' || placement === null || Array.isArray(placement)) {
    return {
      problem: 'The placement must be "all", or an object with the number of replicas in each region: {"us-east":1}.',
    };
  }
  const regionNames = new Set<string>(layout.regions.map((region) => region.name));
  const counts: [string, number][] = [];
  for (const [region, count] of Object.entries(placement) as [string, unknown][]) {
    if (!regionNames.has(region)) {
      return {
        problem: `The placement names ${JSON.stringify(region.slice(0, 64))}, which is not a region of this cluster. The regions are ${[...regionNames].join(', ')}.`,
      };
    }
    if (typeof count !== 'number' || !Number.isInteger(count) || count < 0 || count > REPLICAS_PER_REGION_MAX) {
      return { problem: `The placement of ${region} must be a whole number from 0 to ${REPLICAS_PER_REGION_MAX}.` };
    }
    counts.push([region, count]);
  }
  if (!counts.some(([, count]) => count > 0))
    return { problem: 'The placement must give at least one region a replica.' };
  return { placement: Object.fromEntries(counts) };
}

/**
 * Returns a string that identifies how a layout places keys: layouts with equal fingerprints put every key on the same replicas,
 * in the same order. The string lists the regions in order, and their stores with the capacities, the zones and the layout
 * versions that added or removed them. It omits the layout's own version number and the nodes, because they do not affect
 * placement.
 */
export function layoutFingerprint(layout: Layout | { readonly regions: readonly PlacedRegion[] }): string {
  const regions = layout.regions.map((region) => {
    const zones = region.stores.toSorted(compareStores).map(({ zone }) => zone ?? null);
    return [region.name, storeHistoryOf(region), ...(zones.some((zone) => zone !== null) ? [zones] : [])];
  });
  return JSON.stringify(regions);
}

/** Whether two layouts have the same regions in the same order, with the same stores, capacities and zones. */
export function haveSameRegionsAndStores(one: readonly PlacedRegion[], other: readonly PlacedRegion[]): boolean {
  const textOf = (regions: readonly PlacedRegion[]): string =>
    JSON.stringify(
      regions.map(({ name, stores }) => [
        name,
        stores.toSorted(compareStores).map((store) => [store.name, store.capacity, store.zone]),
      ]),
    );
  return textOf(one) === textOf(other);
}

/**
 * The store history from which a region's ring is computed. Zones are not part of it, so a store can
 * be assigned a zone without a new version.
 */
export function storeHistoryOf({ stores, formerStores = [] }: PlacedRegion): readonly unknown[] {
  return [...stores, ...formerStores].sort(compareStores).map(storeFingerprint);
}

/** Orders stores by name, then by the version that added them: a store that was removed and added again occurs several times. */
function compareStores(one: LayoutStore, other: LayoutStore): number {
  return compareKeys(one.name, other.name) || (one.joined ?? 1) - (other.joined ?? 1);
}

/**
 * One store's entry in the layout's fingerprint. Fields with default values are omitted, so that existing clusters
 * keep their fingerprint. A changed fingerprint would make nodes bootstrap their stores again.
 */
function storeFingerprint(store: LayoutStore & Partial<FormerStore>): unknown[] {
  const { name, capacity, correction = 1, joined = 1, left } = store;
  if (correction !== 1) return [name, capacity, joined, left ?? null, correction];
  if (left !== undefined) return [name, capacity, joined, left];
  return joined === 1 ? [name, capacity] : [name, capacity, joined];
}
