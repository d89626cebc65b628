import type { VersionedRecord } from '@meridian/core/causality/record';
import { ACCESS_NAME, type AccessDefinition, NO_ACCESS_DEFINITION } from '@meridian/core/definitions/access-definition';
import { KnownLayout } from '@meridian/core/definitions/known-layout';
import {
  LAYOUT_NAME,
  type LayoutDefinition,
  placedIn,
  type RunningLayout,
} from '@meridian/core/definitions/layout-definition';
import { droppedIn } from '@meridian/core/definitions/namespace-changes';
import {
  CATALOG_NAMESPACE,
  DEFAULT_DEFINITION,
  type Definition,
  type DroppedNamespace,
  definitionKey,
  lastGenerationOf,
  namespaceIdFor,
  namespaceOf,
} from '@meridian/core/definitions/namespace-definition';
import {
  type NamespaceId,
  namespaceIdOf,
  plainKeyOf,
  type RecordKey,
  type RegionName,
  type StoreName,
} from '@meridian/core/ids';
import type { Replica } from '@meridian/core/placement/by-distance';
import { type ChangingPlacement, storesOf } from '@meridian/core/placement/changing-placement';
import type { Placement } from '@meridian/core/placement/layout';
import type { Side } from '@meridian/core/placement/layout-phases';
import { DEFAULT_NAMESPACE, type Namespace, type Placed } from '@meridian/core/placement/namespace';
import { type Partition, partitionOf } from '@meridian/core/placement/partition';
import type { PlacementTable } from '@meridian/core/placement/placement-table';
import { haveSameStores, isAsStrict, majorityOf, type Quorum } from '@meridian/core/placement/quorum';
import type { RowEntries } from '@meridian/core/wire/messages';
import { decodeStored } from '@meridian/core/wire/stored-record';
import type { Hashes } from '../../ports/hash.ts';
import type { Store, StoredRow } from '../../ports/store.ts';
import { pagesOf } from './pages.ts';
import { definitionIn } from './stored-definition.ts';

const CATALOG_PREFIX = `${CATALOG_NAMESPACE}\0`;
const LAYOUT_KEY = definitionKey(LAYOUT_NAME);
const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };

/** `dropped`: its data is removed. A dropped namespace that can still be restored counts as a normal one. */
export type Known = Namespace | 'dropped';

/** All namespaces that have had the same name. */
interface Name {
  readonly lastGeneration: number;
  /** `held` with the placements in their definitions. */
  readonly defined: readonly Namespace[];
  /** Those whose data the stores hold: the live one, and those that can be restored. */
  readonly held: readonly Namespace[];
  readonly dropped: readonly DroppedNamespace[];
}

/** A layout that decides: one, or two while the layout changes. */
export interface DecidingLayout {
  /** The stores from which a fill may need records. */
  readonly sources: readonly StoreName[];
  /** How many replicas the catalog has, and the keys of each namespace. */
  readonly replicaCounts: readonly number[];
}

/** The namespaces, tokens, roles and layout that this node knows, and which stores hold the keys of a namespace. */
export class Catalog {
  readonly #placement: PlacementTable;
  readonly #hashes: Hashes;
  readonly #self: StoreName;
  readonly #byName = new Map<string, Namespace>();
  readonly #byId = new Map<NamespaceId, Known>();
  readonly #names = new Map<string, Name>();
  /** For each name, the version of its definition. */
  readonly #versions = new Map<string, number>();
  /** 32 bits. Nodes with the same definitions, those of dropped namespaces included, have the same fingerprint. */
  fingerprint = 0;
  #everyStore: readonly Replica[];
  /** Whether a store holds a whole namespace, because its region has no other stores. Then no key must be hashed to know. */
  #wholeHolders = new WeakMap<Namespace, Map<StoreName, boolean>>();
  /** The replicas of a namespace's keys, if they are the same for every key; else `null`. */
  #commonReplicasOf = new WeakMap<Namespace, readonly Replica[] | null>();
  #byRegion = new WeakMap<readonly Replica[], Map<RegionName, readonly Replica[]>>();
  /** `undefined` while the layout does not change. */
  change: ChangingPlacement | undefined;
  /** See `isArriving`. */
  mayLack: (key: RecordKey) => boolean = () => false;
  #onPlacementChange: (namespace: Namespace) => void = () => {};
  #onDrop: (id: NamespaceId) => void = () => {};
  /** The layout that the nodes agreed on, and the retired stores. */
  readonly layout = new KnownLayout();
  /** The tokens and roles that were created while the cluster ran. */
  access = NO_ACCESS_DEFINITION;
  #onAccessChange: (access: AccessDefinition) => void = () => {};
  /** The running layout has another phase than before. Called before anything else learns the definition. */
  onLayoutChange: (layout: RunningLayout) => void = () => {};

  constructor(placement: PlacementTable, hashes: Hashes, self: StoreName) {
    this.#placement = placement;
    this.#hashes = hashes;
    this.#self = self;
    this.#everyStore = storesOf(placement);
    this.#set(DEFAULT_NAMESPACE, DEFAULT_DEFINITION);
  }

  /** `onPlacementChange`: a known namespace has another placement than before. */
  listen(
    onPlacementChange: (namespace: Namespace) => void,
    onDrop: (id: NamespaceId) => void,
    onAccessChange: (access: AccessDefinition) => void = () => {},
  ): void {
    this.#onPlacementChange = onPlacementChange;
    this.#onDrop = onDrop;
    this.#onAccessChange = onAccessChange;
  }

  /** The layout that places keys has changed. `change` is given while one replaces another. */
  placeBy(change: ChangingPlacement | undefined): void {
    this.change = change;
    this.#everyStore = change ? change.everyStore('deciding') : storesOf(this.#placement);
    this.#wholeHolders = new WeakMap();
    this.#commonReplicasOf = new WeakMap();
    this.#byRegion = new WeakMap();
    for (const [name, entry] of this.#names) this.#hold(name, { ...entry, held: entry.defined.map(this.placed) });
  }

  /** The running layout may give a namespace another placement than its definition does. */
  readonly placed = (namespace: Namespace): Namespace => {
    const running = this.layout.latest?.running;
    return running?.placements ? { ...namespace, ...placedIn(running, namespace.id, namespace.placement) } : namespace;
  };

  #hold(name: string, entry: Name): void {
    this.#names.set(name, entry);
    for (const namespace of entry.held) this.#byId.set(namespace.id, namespace);
    const [first] = entry.held;
    if (first && this.#byName.has(name)) this.#byName.set(name, first);
  }

  async load(store: Store): Promise<void> {
    for await (const rows of pagesOf(store, CATALOG_NAMESPACE, PAGE)) this.onRows(rows);
  }

  /** Learns from rows that are on this node's disk. */
  onRows(rows: readonly StoredRow[]): void {
    for (const { key, record } of rows) {
      const definition = this.#learnRow(key, record);
      if (definition && key === LAYOUT_KEY) this.layout.saved(definitionIn<LayoutDefinition>(definition));
    }
  }

  /** Learns from rows that another node has sent. */
  learnRows(rows: RowEntries): void {
    for (const [key, bytes] of rows) this.#learnRow(key, bytes);
  }

  #learnRow(key: RecordKey, bytes: Uint8Array): VersionedRecord | undefined {
    if (!key.startsWith(CATALOG_PREFIX)) return undefined;
    const record = decodeStored(bytes);
    if (record) this.learn(plainKeyOf(key), record);
    return record;
  }

  /** Learns a definition that was chosen, unless a newer one is known. */
  learn(name: string, record: VersionedRecord): void {
    const version = record.siblings[0]?.dot.sequence ?? 0;
    const before = this.#versions.get(name) ?? 0;
    if (version <= before) return;
    this.#versions.set(name, version);
    const added = this.#hashOf(name, version) - (before === 0 ? 0 : this.#hashOf(name, before));
    this.fingerprint = (this.fingerprint + added) >>> 0;
    if (name === ACCESS_NAME) {
      this.access = definitionIn<AccessDefinition>(record) ?? NO_ACCESS_DEFINITION;
      this.#onAccessChange(this.access);
      return;
    }
    if (name === LAYOUT_NAME) {
      const { epoch } = this.layout;
      this.layout.learn(definitionIn<LayoutDefinition>(record));
      const running = this.layout.latest?.running;
      if (running && running.epoch > epoch) this.onLayoutChange(running);
      return;
    }
    const definition = definitionIn(record);
    if (definition) this.#set(name, definition);
  }

  #hashOf(name: string, version: number): number {
    return Number(BigInt.asUintN(32, this.#hashes.text(`${name}:${version}`)));
  }

  #set(name: string, definition: Definition): void {
    const before = this.#names.get(name);
    const former = this.#byName.get(name);
    const live = definition.isDropped ? undefined : namespaceOf(name, definition);
    const kept = (definition.kept ?? []).map((drop) => namespaceOf(name, drop));
    const defined = live ? [live, ...kept] : kept;
    const held = defined.map(this.placed);
    const lastGeneration = Math.max(lastGenerationOf(definition), before?.lastGeneration ?? 0);
    if (live) this.#byName.set(name, live);
    else this.#byName.delete(name);
    this.#hold(name, { lastGeneration, defined, held, dropped: droppedIn(name, definition) });
    // This node may have been down while some were created and dropped, so count through all generations.
    const past = before?.held.map(({ id }) => id) ?? [];
    for (let next = (before?.lastGeneration ?? 0) + 1; next <= lastGeneration; next++)
      past.push(namespaceIdFor(name, next));
    for (const id of past) if (!held.some((namespace) => namespace.id === id)) this.#drop(id);
    const now = this.#byName.get(name);
    if (former && now && former.id === now.id && JSON.stringify(former.placement) !== JSON.stringify(now.placement))
      this.#onPlacementChange(now);
  }

  #drop(id: NamespaceId): void {
    const was = this.#byId.get(id);
    this.#byId.set(id, 'dropped');
    if (was !== 'dropped') this.#onDrop(id);
  }

  get(name: string): Namespace | undefined {
    return this.#byName.get(name);
  }

  all(): readonly Namespace[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Those whose data the stores hold: the live ones, and those that can be restored. */
  held(): readonly Namespace[] {
    return [...this.#names.values()].flatMap(({ held }) => held);
  }

  /** Those that can be restored, ordered by name. */
  restorable(): readonly DroppedNamespace[] {
    const found = [...this.#names.values()].flatMap(({ dropped }) => dropped);
    return found.sort((a, b) => (a.name === b.name ? a.droppedAtMs - b.droppedAtMs : a.name < b.name ? -1 : 1));
  }

  /** Those whose data must be removed. */
  dropped(): readonly NamespaceId[] {
    return [...this.#byId].filter(([, known]) => known === 'dropped').map(([id]) => id);
  }

  /** The present layout, or the two of a change. A store that joins has made no promises together with a retired one. */
  decidingLayouts(): readonly DecidingLayout[] {
    const layouts = this.change?.layouts ?? [this.#placement.layout];
    const isNew = this.change?.isNew(this.#self) ?? false;
    return layouts.map(({ regions }, at) => {
      const stores = regions.flatMap((region) => region.stores.map(({ name }) => name));
      const isBefore = layouts.length > 1 && at === 0;
      const counts = this.held().map(({ placement, movingFrom = placement }) => {
        const wanted = isBefore ? movingFrom : placement;
        return regions.reduce((sum, { name }) => sum + replicasIn(wanted, name), 0);
      });
      return {
        sources: stores.filter((name) => !(isNew && this.layout.isWithout(name))),
        replicaCounts: [stores.length, ...counts],
      };
    });
  }

  byId(id: NamespaceId): Known | undefined {
    return this.#byId.get(id);
  }

  /** Whether the key's namespace is known here. */
  knows(key: RecordKey): boolean {
    return key.startsWith(CATALOG_PREFIX) || this.#byId.has(namespaceIdOf(key));
  }

  /**
   * The replicas of a key, of which a `quorum` decides. Every store holds the catalog. Keys of dropped or unknown namespaces have no
   * replicas.
   */
  replicas(key: RecordKey): readonly Replica[] {
    if (key.startsWith(CATALOG_PREFIX)) return this.#everyStore;
    const namespace = this.#byId.get(namespaceIdOf(key));
    if (!namespace || namespace === 'dropped') return [];
    return this.replicasIn(namespace, key);
  }

  /** Which of these replicas decide: a list that this class has returned, or some of it. */
  quorum(replicas: readonly Replica[]): Quorum {
    return this.change?.quorum(replicas) ?? majorityOf(replicas.length);
  }

  /**
   * Whether what a quorum of these replicas has decided counts for the key at the moment. If the layout has changed since, others may decide,
   * and may not know of it.
   */
  isInForce(key: RecordKey, replicas: readonly Replica[], quorum: Quorum): boolean {
    const now = this.replicas(key);
    return now === replicas || (haveSameStores(now, replicas) && isAsStrict(quorum, this.quorum(now)));
  }

  /** The stores that get the writes of a key. While the layout changes, these are more than its replicas. */
  holders(key: RecordKey): readonly Replica[] {
    if (!this.change) return this.replicas(key);
    if (key.startsWith(CATALOG_PREFIX)) return this.change.everyStore('stored');
    const namespace = this.#byId.get(namespaceIdOf(key));
    if (!namespace || namespace === 'dropped') return [];
    return this.change.holders(namespace, partitionOf(this.#hashes.text, key));
  }

  replicasIn(namespace: Namespace, key: RecordKey): readonly Replica[] {
    if (this.change) return this.change.replicas(namespace, partitionOf(this.#hashes.text, key));
    const common = this.#commonReplicas(namespace);
    if (common) return common;
    return this.#placement.replicas(namespace.placement, partitionOf(this.#hashes.text, key));
  }

  /** The replicas that serve this partition of a namespace. `side`: those by one of two layouts, while one replaces the other. */
  replicasAt(namespace: Namespace, partition: Partition, side?: Side): readonly Replica[] {
    const placed = this.#latest(namespace);
    return this.change?.replicas(placed, partition, side) ?? this.#placement.replicas(placed.placement, partition);
  }

  /** Whether the store gets the writes of this partition of a namespace. */
  isPartitionHeldBy(store: StoreName, namespace: Namespace, partition: Partition): boolean {
    const placed = this.#latest(namespace);
    return this.change?.hosts(store, placed, partition) ?? this.#placement.hosts(store, placed.placement, partition);
  }

  /** Its placement may have changed since the caller got it. */
  #latest(namespace: Namespace): Namespace {
    const known = this.#byId.get(namespace.id);
    return known === undefined || known === 'dropped' ? namespace : known;
  }

  /** The replicas whose claims must cover a record of this key before it may be removed. */
  mustHaveSeen(key: RecordKey): readonly Replica[] {
    const replicas = this.replicas(key);
    const isAnyAway = replicas.some(({ store }) => this.layout.isWithout(store));
    return isAnyAway ? replicas.filter(({ store }) => !this.layout.isWithout(store)) : replicas;
  }

  /** The replicas of a key in one region. While two layouts decide, those of one of them. */
  replicasInRegion(key: RecordKey, region: RegionName): readonly Replica[] {
    const replicas = this.change ? this.#replicasBeside(this.change, key) : this.replicas(key);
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

  #replicasBeside(change: ChangingPlacement, key: RecordKey): readonly Replica[] {
    const namespace = this.#byId.get(namespaceIdOf(key));
    if (!namespace || namespace === 'dropped') return [];
    return change.replicasBeside(this.#self, namespace, partitionOf(this.#hashes.text, key));
  }

  /** The replicas that all keys of the namespace have, if every store of each region with replicas holds all keys. */
  #commonReplicas(namespace: Namespace): readonly Replica[] | undefined {
    let common = this.#commonReplicasOf.get(namespace);
    if (common === undefined) {
      const holders = this.#placement.allStores().filter(({ region }) => replicasPerRegion(namespace, region) > 0);
      const isSame = holders.every(({ name }) => this.#holdsAllOf(namespace, name));
      common = isSame ? this.#placement.replicas(namespace.placement, 0 as Partition) : null;
      this.#commonReplicasOf.set(namespace, common);
    }
    return common ?? undefined;
  }

  /** Whether the store gets the writes of a key. */
  isHeldBy(store: StoreName, key: RecordKey): boolean {
    if (key.startsWith(CATALOG_PREFIX)) return true;
    const namespace = this.#byId.get(namespaceIdOf(key));
    if (!namespace || namespace === 'dropped') return false;
    if (this.change) return this.change.hosts(store, namespace, partitionOf(this.#hashes.text, key));
    if (this.#holdsAllOf(namespace, store)) return true;
    return this.#placement.hosts(store, namespace.placement, partitionOf(this.#hashes.text, key));
  }

  #holdsAllOf(namespace: Namespace, store: StoreName): boolean {
    let holders = this.#wholeHolders.get(namespace);
    if (!holders) {
      holders = new Map();
      this.#wholeHolders.set(namespace, holders);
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
    return this.isHeldBy(this.#self, key);
  }

  /** Whether this store serves the key. */
  isReplicaHere(key: RecordKey): boolean {
    return this.change ? this.replicas(key).some(({ store }) => store === this.#self) : this.isHeldHere(key);
  }

  /**
   * Whether this store may lack a part of what it claims for the key: it gains the key, or is being filled. A store that wrote the key
   * earlier may have given it away since, so having read that store is not enough. Nothing that comes may be dropped as known then, and
   * that a record is missing here means nothing.
   */
  isArriving(key: RecordKey): boolean {
    return this.layout.epoch > 0 && this.mayLack(key);
  }
}

/** While the placement changes, the higher number counts. */
export function replicasPerRegion({ placement, movingFrom = placement }: Placed, region: RegionName): number {
  return Math.max(replicasIn(placement, region), replicasIn(movingFrom, region));
}

function replicasIn(placement: Placement, region: RegionName): number {
  return placement === 'all' ? 1 : (placement[region] ?? 0);
}
