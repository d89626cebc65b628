import {
  type NamespaceId,
  namespaceIdOf,
  type RecordKey,
  type RegionName,
  type StoreName,
} from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { anyTwoShareRegion, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { allStoresAsReplicas, type ChangingPlacement } from '@meridian/core/cluster/placement/changing-placement';
import type { LayoutSide } from '@meridian/core/cluster/placement/layout-phases';
import type { Namespace, NamespacePlacement } from '@meridian/core/cluster/placement/namespace';
import {
  ALL_PARTITIONS,
  isInOnePartition,
  type Partition,
  partitionOf,
} from '@meridian/core/cluster/placement/partition';
import { type PlacementTable, replicaCountIn } from '@meridian/core/cluster/placement/placement-table';
import {
  haveSameStores,
  isQuorumAtLeastAsStrict,
  majorityQuorum,
  type Quorum,
} from '@meridian/core/cluster/placement/quorum';
import { allowsRegion } from '@meridian/core/cluster/placement/residency';
import { votersOf } from '@meridian/core/cluster/placement/voters';
import type { Hashes } from '../../../ports/hash.ts';
import type { KeySpan } from '../../../ports/store.ts';
import { CATALOG_PREFIX, KnownDefinitions } from './known-definitions.ts';

/** What a store needs to know about one layout to bootstrap from it. */
export interface QuorumLayout {
  /** The stores from which this store may have to copy records. */
  readonly sources: readonly StoreName[];
  /** The number of stores in this layout, and then the replication factor of each namespace. */
  readonly replicaCounts: readonly number[];
  readonly voters: readonly Replica[];
}

/**
 * Maps keys to stores, using the namespace definitions and the layout that this node knows. The definitions are
 * themselves keys of an internal namespace, `CATALOG_NAMESPACE`, which every store holds.
 *
 * A key has two sets of stores:
 * - Its *replicas* serve it and form its quorums. `ChangingPlacement` calls them `deciding`.
 * - Its *holders* receive its writes. The placement classes say that they *host* the key, or use `stored`.
 * The sets differ in two cases. During a layout change, the holders also include stores that are gaining or losing the
 * key. And the replicas of the definitions are only the voters.
 */
export class Catalog extends KnownDefinitions {
  readonly #placement: PlacementTable;
  readonly #hashes: Hashes;
  readonly #ownStoreName: StoreName;
  /** The holders of the catalog's keys. */
  #everyStore: readonly Replica[];
  /** The replicas of the catalog's keys. */
  voters: readonly Replica[];
  /** Caches whether a store holds every key of a namespace, in which case `isHeldBy` need not hash the key. */
  #holdsAllKeysCache = new WeakMap<Namespace, Map<StoreName, boolean>>();
  /** The replicas of a namespace's keys, if they are the same for every key; else `null`. */
  #commonReplicasOf = new WeakMap<Namespace, readonly Replica[] | null>();
  #replicaLists = new WeakMap<Namespace, readonly (readonly Replica[])[]>();
  #byRegion = new WeakMap<readonly Replica[], Map<RegionName, readonly Replica[]>>();
  /** The placement during a layout change. `undefined` while no change is in progress. */
  layoutChange: ChangingPlacement | undefined;
  hasRegionOfSeveralStores: boolean;
  readonly #mayLack: (key: RecordKey) => boolean;
  /** The last hashed key and its partition. The stages of a request look up the same key many times in a row. */
  #lastHashed: { key: RecordKey; partitionBy: Namespace['partitionBy']; partition: Partition } | undefined;

  /**
   * `mayLack` returns whether this store is still waiting to receive a key after a layout change: see
   * `mayLackAfterLayoutChange`.
   */
  constructor(placement: PlacementTable, hashes: Hashes, self: StoreName, mayLack: (key: RecordKey) => boolean) {
    super(hashes);
    this.#mayLack = mayLack;
    this.#placement = placement;
    this.#hashes = hashes;
    this.#ownStoreName = self;
    this.#everyStore = allStoresAsReplicas(placement);
    this.voters = votersOf(placement.layout.regions);
    this.hasRegionOfSeveralStores = anyTwoShareRegion(this.#everyStore);
  }

  /**
   * Switches to a new layout, or to the next phase of a layout change, and clears the cached placements. `change` is
   * given while one layout is replacing another.
   */
  switchPlacement(change: ChangingPlacement | undefined): void {
    this.layoutChange = change;
    this.#everyStore = change?.stores('stored') ?? allStoresAsReplicas(this.#placement);
    this.voters = change?.voters() ?? votersOf(this.#placement.layout.regions);
    this.hasRegionOfSeveralStores = anyTwoShareRegion(change?.stores('deciding') ?? this.#everyStore);
    this.#holdsAllKeysCache = new WeakMap();
    this.#commonReplicasOf = new WeakMap();
    this.#replicaLists = new WeakMap();
    this.#byRegion = new WeakMap();
    this.recomputePlacements();
  }

  /**
   * Whether two definitions of a namespace put each key on the same stores. Adds a check of `partitionBy` (hash the
   * whole key, or only its hash tag), which matters only if a region has several stores. It can differ for the
   * namespace `default`: a new disk starts with a built-in definition that ignores hash tags, while the cluster's may
   * use them.
   */
  protected override placesAlike(one: Namespace, other: Namespace): boolean {
    return super.placesAlike(one, other) && (one.partitionBy === other.partitionBy || !this.hasRegionOfSeveralStores);
  }

  /**
   * The layouts in which quorums are formed: the current one, or the old and the new one during a change. A joining
   * store omits the sources that are retired and have not returned, because it was never in a quorum with them.
   */
  quorumLayouts(): readonly QuorumLayout[] {
    const layouts = this.layoutChange?.layouts ?? [this.#placement.layout];
    const isJoining = this.layoutChange?.isAddedStore(this.#ownStoreName) ?? false;
    return layouts.map(({ regions }, at) => {
      const stores = regions.flatMap((region) => region.stores.map(({ name }) => name));
      const isOldLayout = layouts.length > 1 && at === 0;
      // `retainedNamespaces` lists the live namespaces, and dropped ones that can still be restored. `movingFrom` is a
      // namespace's previous placement, while its keys are moving.
      const counts = this.retainedNamespaces().map(({ placement, movingFrom = placement }) => {
        const placementInLayout = isOldLayout ? movingFrom : placement;
        return regions.reduce((sum, { name }) => sum + replicaCountIn(placementInLayout, name), 0);
      });
      return {
        sources: stores.filter((name) => !(isJoining && this.layout.isRetiredAndAway(name))),
        replicaCounts: [stores.length, ...counts],
        voters: votersOf(regions),
      };
    });
  }

  /** The replicas of a key. Keys of dropped or unknown namespaces have none. */
  replicas(key: RecordKey): readonly Replica[] {
    const id = namespaceIdOf(key);
    if (id === CATALOG_NAMESPACE) return this.voters;
    const namespace = this.byId(id);
    if (!namespace || namespace === 'dropped') return [];
    return this.replicasIn(namespace, key);
  }

  /** The distinct replica lists of the namespaces that include a store. They ignore any layout change in progress. */
  replicaListsIncluding(store: StoreName): readonly (readonly Replica[])[] {
    const placements = new Map(
      this.retainedNamespaces().map(({ placement }) => [JSON.stringify(placement), placement]),
    );
    const lists = [...placements.values()].flatMap((placement) =>
      ALL_PARTITIONS.map((partition) => this.#placement.replicas(placement, partition)),
    );
    return [...new Set(lists)].filter((replicas) => replicas.some((replica) => replica.store === store));
  }

  /** The quorum rule for `replicas`, which must be a list that this class has returned, or a subset of such a list. */
  quorum(replicas: readonly Replica[]): Quorum {
    return this.layoutChange?.quorum(replicas) ?? majorityQuorum(replicas.length);
  }

  /**
   * Whether a decision by this quorum of these replicas is still valid for the key. After a layout
   * change the key may have different replicas, which do not know of the decision.
   */
  isQuorumStillValid(key: RecordKey, replicas: readonly Replica[], quorum: Quorum): boolean {
    const currentReplicas = this.replicas(key);
    return (
      currentReplicas === replicas ||
      (haveSameStores(currentReplicas, replicas) && isQuorumAtLeastAsStrict(quorum, this.quorum(currentReplicas)))
    );
  }

  /** The stores that receive the writes of a key. */
  holders(key: RecordKey): readonly Replica[] {
    if (key.startsWith(CATALOG_PREFIX)) return this.#everyStore;
    if (!this.layoutChange) return this.replicas(key);
    const namespace = this.byId(namespaceIdOf(key));
    if (!namespace || namespace === 'dropped') return [];
    return this.layoutChange.holders(namespace, this.partitionIn(namespace, key));
  }

  partitionIn({ partitionBy }: Pick<Namespace, 'partitionBy'>, key: RecordKey): Partition {
    if (this.#lastHashed?.key !== key || this.#lastHashed.partitionBy !== partitionBy)
      this.#lastHashed = { key, partitionBy, partition: partitionOf(this.#hashes.text, key, partitionBy) };
    return this.#lastHashed.partition;
  }

  replicasIn(namespace: Namespace, key: RecordKey): readonly Replica[] {
    if (this.layoutChange) return this.layoutChange.replicas(namespace, this.partitionIn(namespace, key));
    const commonReplicas = this.#commonReplicas(namespace);
    if (commonReplicas) return commonReplicas;
    return this.#placement.replicas(namespace.placement, this.partitionIn(namespace, key));
  }

  /** The replicas of a partition. During a layout change, `side` selects the old or the new layout. */
  replicasOfPartition(namespace: Namespace, partition: Partition, side?: LayoutSide): readonly Replica[] {
    const latestNamespace = this.#latest(namespace);
    return (
      this.layoutChange?.replicas(latestNamespace, partition, side) ??
      this.#placement.replicas(latestNamespace.placement, partition)
    );
  }

  /** The distinct replica lists that serve the keys of a namespace, or the keys in `span`. */
  replicaListsIn(namespace: Namespace, span?: KeySpan): readonly (readonly Replica[])[] {
    if (span && isInOnePartition(span.from, span.to, namespace.partitionBy))
      return [this.replicasOfPartition(namespace, this.partitionIn(namespace, span.from))];
    const latestNamespace = this.#latest(namespace);
    let lists = this.#replicaLists.get(latestNamespace);
    if (!lists) {
      lists = [...new Set(ALL_PARTITIONS.map((partition) => this.replicasOfPartition(latestNamespace, partition)))];
      this.#replicaLists.set(latestNamespace, lists);
    }
    return lists;
  }

  /** Whether the store receives the writes of this partition of a namespace. */
  isPartitionHeldBy(store: StoreName, namespace: Namespace, partition: Partition): boolean {
    const latestNamespace = this.#latest(namespace);
    return (
      this.layoutChange?.hosts(store, latestNamespace, partition) ??
      this.#placement.hosts(store, latestNamespace.placement, partition)
    );
  }

  /** The namespace's current definition. Its placement may have changed since the caller looked it up. */
  #latest(namespace: Namespace): Namespace {
    const knownNamespace = this.byId(namespace.id);
    return knownNamespace === undefined || knownNamespace === 'dropped' ? namespace : knownNamespace;
  }

  /**
   * The replicas that must have merged all writes of a deleted or expired record before it may be
   * garbage-collected: all that are not retired.
   */
  replicasRequiredForGc(key: RecordKey): readonly Replica[] {
    const replicas = this.replicas(key);
    const isAnyRetired = replicas.some(({ store }) => this.layout.isRetiredAndAway(store));
    return isAnyRetired ? replicas.filter(({ store }) => !this.layout.isRetiredAndAway(store)) : replicas;
  }

  /**
   * The replicas of a key in one region, never a mix of two layouts. While the old and the new layout both serve the
   * key, the old one is used if it makes this store a replica of the key, and otherwise the new one.
   */
  replicasInRegion(key: RecordKey, region: RegionName): readonly Replica[] {
    const replicas = this.layoutChange ? this.#replicasInOneLayout(this.layoutChange, key) : this.replicas(key);
    let byRegion = this.#byRegion.get(replicas);
    if (!byRegion) {
      byRegion = new Map();
      this.#byRegion.set(replicas, byRegion);
    }
    let inRegion = byRegion.get(region);
    if (!inRegion) {
      inRegion = replicas.filter((replica) => replica.region === region);
      byRegion.set(region, inRegion);
    }
    return inRegion;
  }

  #replicasInOneLayout(change: ChangingPlacement, key: RecordKey): readonly Replica[] {
    const namespace = this.byId(namespaceIdOf(key));
    if (!namespace || namespace === 'dropped') return [];
    return change.replicasInLayoutOf(this.#ownStoreName, namespace, this.partitionIn(namespace, key));
  }

  /** The replicas of the namespace, if all its keys have the same ones: every store in its regions holds every key. */
  #commonReplicas(namespace: Namespace): readonly Replica[] | undefined {
    let commonReplicas = this.#commonReplicasOf.get(namespace);
    if (commonReplicas === undefined) {
      const holders = this.#placement.allStores().filter(({ region }) => replicasPerRegion(namespace, region) > 0);
      const isSame = holders.every(({ name }) => this.#holdsAllOf(namespace, name));
      commonReplicas = isSame ? this.#placement.replicas(namespace.placement, 0 as Partition) : null;
      this.#commonReplicasOf.set(namespace, commonReplicas);
    }
    return commonReplicas ?? undefined;
  }

  /** Whether a region may receive a namespace's values. During a move, the regions of both placements may. */
  isPlacedIn(id: NamespaceId, region: RegionName): boolean {
    if (id === CATALOG_NAMESPACE) return true;
    const namespace = this.byId(id);
    return namespace !== undefined && namespace !== 'dropped' && replicasPerRegion(namespace, region) > 0;
  }

  /** Whether the residency of the key's namespace is known to allow this region. */
  mayStoreIn(key: RecordKey, region: string): boolean {
    const namespace = this.byId(namespaceIdOf(key));
    return namespace !== undefined && namespace !== 'dropped' && allowsRegion(namespace.residency, region);
  }

  /** Whether the store receives the writes of a key. */
  isHeldBy(store: StoreName, key: RecordKey): boolean {
    const id = namespaceIdOf(key);
    if (id === CATALOG_NAMESPACE) return true;
    const namespace = this.byId(id);
    if (!namespace || namespace === 'dropped') return false;
    if (this.layoutChange) return this.layoutChange.hosts(store, namespace, this.partitionIn(namespace, key));
    if (this.#holdsAllOf(namespace, store)) return true;
    return this.#placement.hosts(store, namespace.placement, this.partitionIn(namespace, key));
  }

  #holdsAllOf(namespace: Namespace, store: StoreName): boolean {
    let holders = this.#holdsAllKeysCache.get(namespace);
    if (!holders) {
      holders = new Map();
      this.#holdsAllKeysCache.set(namespace, holders);
    }
    let holdsAll = holders.get(store);
    if (holdsAll === undefined) {
      const region = this.#placement.regionOfStore(store);
      const replicas = region === undefined ? 0 : replicasPerRegion(namespace, region);
      holdsAll = region !== undefined && replicas >= this.#placement.storesOf(region).length;
      holders.set(store, holdsAll);
    }
    return holdsAll;
  }

  isHeldHere(key: RecordKey): boolean {
    return this.isHeldBy(this.#ownStoreName, key);
  }

  /**
   * The number that new versions of a strong key must exceed, so that none is reused after a restore or a data loss.
   */
  versionBaseOf(key: RecordKey): number {
    const namespace = this.byId(namespaceIdOf(key));
    return namespace === 'dropped' ? 0 : (namespace?.versionBase ?? 0);
  }

  /** Whether the key's namespace has `localReads: home`: a region's read lease covers only the keys it wrote last. */
  usesHomeLeases(key: RecordKey): boolean {
    const namespace = this.byId(namespaceIdOf(key));
    return namespace !== 'dropped' && namespace?.localReads === 'home';
  }

  /** Whether this store serves the key. */
  isReplicaHere(key: RecordKey): boolean {
    return this.layoutChange || key.startsWith(CATALOG_PREFIX)
      ? this.replicas(key).some(({ store }) => store === this.#ownStoreName)
      : this.isHeldBy(this.#ownStoreName, key);
  }

  /** Whether this store serves all keys of a namespace, and no other store of its region serves any. */
  isSoleRegionalReplicaOf(namespace: Namespace): boolean {
    const region = this.#placement.regionOfStore(this.#ownStoreName);
    const isAlone = !this.layoutChange && region !== undefined && this.#placement.storesOf(region).length === 1;
    return isAlone && this.byId(namespace.id) === namespace && this.#holdsAllOf(namespace, this.#ownStoreName);
  }

  /** Like `isSoleRegionalReplicaOf`, for the namespace of a key. */
  isSoleRegionalReplicaOfKey(key: RecordKey): boolean {
    const namespace = this.byId(namespaceIdOf(key));
    return namespace !== undefined && namespace !== 'dropped' && this.isSoleRegionalReplicaOf(namespace);
  }

  /**
   * Whether this store may lack writes of the key although its claims cover them. For example, a peer wrote the key at
   * sequence 70, and a layout change then moved the key off that peer. The peer's replication stream omits that write,
   * but still raises this store's claim past 70. Every incoming record of such a key must be merged, and a missing
   * record does not prove a deletion.
   *
   * True while this store gains the key in a layout change, or is being bootstrapped after one. `epoch` is 0 until the
   * first online layout change.
   */
  mayLackAfterLayoutChange(key: RecordKey): boolean {
    return this.layout.epoch > 0 && this.#mayLack(key);
  }
}

/** How many replicas a namespace has in a region. During a move, the higher of the old and the new number. */
export function replicasPerRegion(
  { placement, movingFrom = placement }: NamespacePlacement,
  region: RegionName,
): number {
  return Math.max(replicaCountIn(placement, region), replicaCountIn(movingFrom, region));
}
