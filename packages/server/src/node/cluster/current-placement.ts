import type { Coroutine } from '@meridian/core/base/coroutine';
import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import { ChangingPlacement } from '@meridian/core/cluster/placement/changing-placement';
import { completeFromFiles, nodesIn, withFileNodes } from '@meridian/core/cluster/placement/file-nodes';
import {
  haveSameRegionsAndStores,
  type Layout,
  type LayoutNode,
  type LayoutRegion,
  type LayoutStore,
  layoutFingerprint,
  type PlacedRegion,
  type Placement,
} from '@meridian/core/cluster/placement/layout';
import type { Hash64, Partition } from '@meridian/core/cluster/placement/partition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';

/** An empty hash ring. It spares the work of computing the rings for a table that is never asked for replicas. */
const NO_RING = { stores: [], tokens: [] } as const;

/**
 * The placement of keys that this node currently uses. It comes from the cluster file until the node adopts another
 * layout. During a change, it lists the regions, stores and nodes of both the old and the new layout.
 */
export class CurrentPlacement extends PlacementTable {
  readonly #hash: Hash64;
  readonly #lastRegions: readonly LayoutRegion[];
  /**
   * The table for looking up regions, stores and nodes by name. During a layout change it lists those of
   * both layouts, and has no hash rings, so it cannot be used to find a key's replicas.
   */
  #byName: PlacementTable;
  /** The table that maps keys to replicas. It is `undefined` during a layout change, when `change` is used instead. */
  #stableTable: PlacementTable | undefined;
  /** Maps keys to their old and new replicas during a layout change. `undefined` at all other times. */
  change: ChangingPlacement | undefined;
  /** Caches the tables of the old and the new layout, keyed by the JSON of their regions. */
  #tables = new Map<string, PlacementTable>();
  /** The nodes of the cluster file, updated by the layout changes since the start. */
  #fileNodes: readonly LayoutNode[];
  /** The regions of the layout that is in force until the first online change. */
  firstRegions: readonly PlacedRegion[];
  /** Whether the cluster file has had the stores of an adopted layout. `undefined` before the first adoption. */
  #hasFileMatched: boolean | undefined;

  /** `lastRegions`, those of the node's previous start, supply the nodes of the stores that the cluster file omits. */
  constructor(clusterFileTable: PlacementTable, hash: Hash64, lastRegions: readonly LayoutRegion[] = []) {
    // The base class needs no rings, because the overrides below delegate to other tables.
    super(clusterFileTable.layout, hash, () => NO_RING);
    this.#hash = hash;
    this.#byName = clusterFileTable;
    this.#lastRegions = lastRegions;
    const omitted = nodesIn(lastRegions).filter(({ store }) => clusterFileTable.regionOfStore(store) === undefined);
    this.#fileNodes = [...nodesIn(clusterFileTable.layout.regions), ...omitted];
    this.#stableTable = clusterFileTable;
    this.firstRegions = clusterFileTable.layout.regions;
  }

  /**
   * Whether the cluster file has other stores than the layout. A file that was right for an earlier layout does not
   * count, because the node does not read its file again after a change.
   */
  get isFileDifferent(): boolean {
    return this.#hasFileMatched === false && !this.change;
  }

  /** Adopts the layout of a cluster that was never changed online, and returns whether it places keys differently. */
  adoptFirstLayout(regions: readonly PlacedRegion[]): boolean {
    const file = super.layout.regions;
    this.#hasFileMatched = haveSameRegionsAndStores(file, regions);
    if (layoutFingerprint({ regions }) === layoutFingerprint({ regions: this.firstRegions })) return false;
    this.firstRegions = regions;
    this.#byName = this.#buildTable(completeFromFiles(regions, [file, this.#lastRegions]));
    this.#stableTable = this.#byName;
    return true;
  }

  /**
   * Adopts an agreed layout. `before` and `after` are the regions of the old and the new layout. `phase` is `stable` if
   * no change is in progress. With `isCancelled`, a change is being rolled back, and `after` is the original layout.
   */
  adoptLayout(running: RunningLayout): void {
    const { phase, isCancelled } = running;
    const { before, after, fileNodes } = withFileNodes(running, this.#fileNodes);
    this.#fileNodes = fileNodes;
    this.#hasFileMatched ||= haveSameRegionsAndStores(
      super.layout.regions,
      phase === 'stable' || isCancelled ? after : before,
    );
    const tables = [before, after].map((regions) => [JSON.stringify(regions), regions] as const);
    this.#tables = new Map(
      tables.map(([text, regions]) => [text, this.#tables.get(text) ?? this.#buildTable(regions)]),
    );
    const [from, to] = tables.map(([text]) => this.#tables.get(text)) as [PlacementTable, PlacementTable];
    this.#stableTable = phase === 'stable' ? to : undefined;
    this.change = phase === 'stable' ? undefined : new ChangingPlacement(from, to, phase, isCancelled);
    this.#byName = phase === 'stable' ? to : this.#buildTable(unionOf(before, after), () => NO_RING);
  }

  #buildTable(regions: readonly LayoutRegion[], ringOf?: () => typeof NO_RING): PlacementTable {
    return new PlacementTable({ ...super.layout, regions }, this.#hash, ringOf);
  }

  override get layout(): Layout {
    // `#byName` is always set here, because the constructor of the base class does not call this getter.
    return this.#byName.layout;
  }

  /** Builds the table for another layout, starting from the current table. */
  override deriveTableFor(layout: Layout, hash: Hash64): Coroutine<PlacementTable> {
    return (this.#stableTable ?? this.#byName).deriveTableFor(layout, hash);
  }

  /**
   * The replicas that serve a partition. For a namespace that may be moving to another placement, use
   * `Catalog.replicasOfPartition` instead.
   */
  override replicas(placement: Placement, partition: Partition): readonly Replica[] {
    return this.#stableTable?.replicas(placement, partition) ?? this.change!.replicas({ placement }, partition);
  }

  /** Whether the store receives the writes of a partition. */
  override hosts(store: StoreName, placement: Placement, partition: Partition): boolean {
    return this.#stableTable?.hosts(store, placement, partition) ?? this.change!.hosts(store, { placement }, partition);
  }

  override region(name: RegionName): LayoutRegion | undefined {
    return this.#byName.region(name);
  }

  override node(name: NodeName): LayoutNode | undefined {
    return this.#byName.node(name);
  }

  override nodesOf(store: StoreName): readonly LayoutNode[] {
    return this.#byName.nodesOf(store);
  }

  override storesOf(region: RegionName): readonly LayoutStore[] {
    return this.#byName.storesOf(region);
  }

  override allStores(): readonly LayoutStore[] {
    return this.#byName.allStores();
  }

  /** Unlike `regionOfStore`, this also knows removed stores, whose past writes still belong to their region. */
  override regionOfWriter(store: StoreName): RegionName | undefined {
    return this.#byName.regionOfWriter(store);
  }

  override regionOfStore(store: StoreName): RegionName | undefined {
    return this.#byName.regionOfStore(store);
  }
}

/** The regions of both layouts, each with the stores and nodes of both. */
function unionOf(before: readonly LayoutRegion[], after: readonly LayoutRegion[]): readonly LayoutRegion[] {
  const added = after.filter(({ name }) => !before.some((region) => region.name === name));
  const joined = before.map((region): LayoutRegion => {
    const next = after.find(({ name }) => name === region.name);
    if (!next) return region;
    return {
      ...next,
      stores: unionByName(region.stores, next.stores),
      nodes: unionByName(region.nodes, next.nodes),
      formerStores: next.formerStores ?? [],
    };
  });
  return [...joined, ...added];
}

function unionByName<Named extends { readonly name: string }>(one: readonly Named[], other: readonly Named[]): Named[] {
  return [...one, ...other.filter(({ name }) => !one.some((known) => known.name === name))];
}
