import { type Coroutine, runToCompletion } from '../../base/coroutine.ts';
import type { NodeName, RegionName, StoreName } from '../../base/ids.ts';
import type { Replica } from './by-distance.ts';
import type { Layout, LayoutNode, LayoutRegion, LayoutStore, Placement } from './layout.ts';
import { type Hash64, PARTITIONS, type Partition } from './partition.ts';
import { chooseReplicas, chooseReplicasAcrossZones, type Ring } from './ring.ts';
import { deriveNextRing, replayRing } from './ring-history.ts';

type ReplicasByPartition = (readonly Replica[] | undefined)[];

/**
 * Finds the replicas of partitions for one layout. Requires that names of regions, stores and nodes are unique in the
 * cluster, that capacities are above 0, and that a node is in the region of its store.
 *
 * The constructor computes the rings, which takes some milliseconds for each region and each change of its stores.
 * After the first call, finding the replicas of a partition is one look-up, if the caller passes the same placement
 * object. Placement objects must not be changed.
 */
export class PlacementTable {
  readonly #layout: Layout;
  readonly #rings: ReadonlyMap<RegionName, Ring>;
  readonly #regions: ReadonlyMap<RegionName, LayoutRegion>;
  readonly #nodes: ReadonlyMap<NodeName, LayoutNode>;
  readonly #regionByStore: ReadonlyMap<StoreName, RegionName>;
  readonly #regionByFormerStore: ReadonlyMap<StoreName, RegionName>;
  readonly #nodesByStore: ReadonlyMap<StoreName, readonly LayoutNode[]>;
  readonly #stores: readonly LayoutStore[];
  readonly #zones: ReadonlyMap<StoreName, string>;
  /** Interns lists of replicas, keyed by the names of their stores. Many partitions have the same list. */
  readonly #internedLists = new Map<string, readonly Replica[]>();
  readonly #replicasForPlacementAll = emptyReplicaCache();
  readonly #replicasByPlacement = new WeakMap<Exclude<Placement, 'all'>, ReplicasByPartition>();
  /** Keyed by the number of replicas in each region. Each namespace has its own placement object, but most of these are equal. */
  readonly #replicasByCounts = new Map<string, ReplicasByPartition>();

  constructor(
    layout: Layout,
    hash: Hash64,
    ringOf: (region: LayoutRegion) => Ring = (region) => runToCompletion(replayRing(region, hash)),
  ) {
    const nodes = layout.regions.flatMap((region) => region.nodes);
    this.#layout = layout;
    this.#stores = layout.regions.flatMap((region) => region.stores);
    this.#zones = new Map(
      this.#stores.flatMap(({ name, zone }) => (zone === undefined ? [] : [[name, zone] as const])),
    );
    this.#rings = new Map(layout.regions.map((region) => [region.name, ringOf(region)]));
    this.#regions = new Map(layout.regions.map((region) => [region.name, region]));
    this.#nodes = new Map(nodes.map((node) => [node.name, node]));
    this.#regionByStore = new Map(this.#stores.map((store) => [store.name, store.region]));
    this.#regionByFormerStore = new Map(
      layout.regions.flatMap(({ name, formerStores = [] }) => formerStores.map((store) => [store.name, name] as const)),
    );
    this.#nodesByStore = Map.groupBy(nodes, (node) => node.store);
  }

  get layout(): Layout {
    return this.#layout;
  }

  /**
   * Builds the table for `layout`, which must be this table's layout or one change of stores later. It derives the new hash
   * rings from the current rings, which is much faster than replaying every past change of the stores.
   */
  *deriveTableFor(layout: Layout, hash: Hash64): Coroutine<PlacementTable> {
    const rings = new Map<RegionName, Ring>();
    for (const region of layout.regions) {
      const [oldRegion, ring] = [this.#regions.get(region.name), this.#rings.get(region.name)];
      const next = oldRegion && ring ? deriveNextRing(ring, oldRegion, region, hash) : replayRing(region, hash);
      rings.set(region.name, yield* next);
    }
    return new PlacementTable(layout, hash, ({ name }) => rings.get(name)!);
  }

  /**
   * Returns the replicas, with regions in the order of the layout and stores in the order of their ring. Equal lists
   * are the same array object, so that callers can cache results by list.
   */
  replicas(placement: Placement, partition: Partition): readonly Replica[] {
    const cached = this.#cacheFor(placement);
    const replicas = cached[partition] ?? this.#findReplicas(placement, partition);
    cached[partition] = replicas;
    return replicas;
  }

  hosts(store: StoreName, placement: Placement, partition: Partition): boolean {
    return this.replicas(placement, partition).some((replica) => replica.store === store);
  }

  region(name: RegionName): LayoutRegion | undefined {
    return this.#regions.get(name);
  }

  node(name: NodeName): LayoutNode | undefined {
    return this.#nodes.get(name);
  }

  /** The nodes that serve a store, in the order of the layout. */
  nodesOf(store: StoreName): readonly LayoutNode[] {
    return this.#nodesByStore.get(store) ?? [];
  }

  storesOf(region: RegionName): readonly LayoutStore[] {
    return this.#regions.get(region)?.stores ?? [];
  }

  allStores(): readonly LayoutStore[] {
    return this.#stores;
  }

  /** The region of a store. Unlike `regionOfStore`, it also knows removed stores, because their past writes still belong to that region. */
  regionOfWriter(store: StoreName): RegionName | undefined {
    return this.#regionByStore.get(store) ?? this.#regionByFormerStore.get(store);
  }

  /** The region of a store. `undefined` if the store is not in the layout or was removed. */
  regionOfStore(store: StoreName): RegionName | undefined {
    return this.#regionByStore.get(store);
  }

  zoneOf(store: StoreName): string | undefined {
    return this.#zones.get(store);
  }

  #cacheFor(placement: Placement): ReplicasByPartition {
    if (placement === 'all') return this.#replicasForPlacementAll;
    let cached = this.#replicasByPlacement.get(placement);
    if (!cached) {
      const counts = [...this.#rings.keys()].map((region) => replicaCountIn(placement, region)).join();
      cached = this.#replicasByCounts.get(counts) ?? emptyReplicaCache();
      this.#replicasByCounts.set(counts, cached);
      this.#replicasByPlacement.set(placement, cached);
    }
    return cached;
  }

  #findReplicas(placement: Placement, partition: Partition): readonly Replica[] {
    const chooseStores = this.#zones.size === 0 ? chooseReplicas : chooseReplicasAcrossZones;
    const zoneOf = (store: StoreName) => this.zoneOf(store);
    const replicas = [...this.#rings].flatMap(([region, ring]) =>
      chooseStores(ring, partition, replicaCountIn(placement, region), zoneOf).map((store) => ({ store, region })),
    );
    const name = replicas.map(({ store }) => store).join(' ');
    const cached = this.#internedLists.get(name) ?? replicas;
    this.#internedLists.set(name, cached);
    return cached;
  }
}

function emptyReplicaCache(): ReplicasByPartition {
  return new Array<readonly Replica[] | undefined>(PARTITIONS).fill(undefined);
}

export function replicaCountIn(placement: Placement, region: RegionName): number {
  if (placement === 'all') return 1;
  return Object.hasOwn(placement, region) ? (placement[region] ?? 0) : 0;
}
