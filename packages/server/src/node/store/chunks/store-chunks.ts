import { type NamespaceId, namespaceIdOf, type RecordKey, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { isSamePlacement, type Placement } from '@meridian/core/cluster/placement/layout';
import { ALL_PARTITIONS } from '@meridian/core/cluster/placement/partition';
import type { ChunkWithStatus } from '@meridian/core/replication/digests/chunk-list';
import { CHUNK_KEYS } from '@meridian/core/replication/digests/chunk-scan';
import { PeerDigests } from '@meridian/core/replication/digests/peer-digests';
import type { Clock, WallClock } from '../../../ports/clock.ts';
import type { Hashes } from '../../../ports/hash.ts';
import type { RowChange, Store, StoreCommit } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { computeRowGrowth, type RowGrowth } from '../writes/growth.ts';
import { AdjustingBudget } from './adjusting-budget.ts';
import { NamespaceChunks, type ScanDependencies } from './namespace-chunks.ts';
import {
  deleteSavedChunks,
  loadSavedChunks,
  restoreChunks,
  type SavedNamespace,
  saveChunks,
  toSavedNamespace,
} from './saved-chunks.ts';
import { loadSavedSizes, type SavedSize, saveSizes } from './saved-sizes.ts';

/** A namespace with fewer chunks is not saved, because checking the replicas of all its partitions usually costs more than a scan. */
const SAVED_CHUNKS_MIN = 4;

/** How much of a namespace one call of `flagOldestForRescan` schedules for a rescan: about 8,000 keys. */
const SPOT_CHECK = { chunksMax: 16, bytesMax: 16 * 1024 * 1024 };

/** The size of a namespace in this node's store. */
export interface Usage {
  /** The number of keys that have a live value. */
  readonly keys: number;
  /** The size of those keys and their records. Excludes deleted and expired values that await garbage collection. */
  readonly bytes: number;
  /** Whether the size is known: from a scan of the whole namespace, or as saved before the node started. */
  readonly isComplete: boolean;
}

export interface StoreChunksOptions {
  readonly store: Store;
  readonly storeName: StoreName;
  readonly catalog: Catalog;
  readonly clock: Clock;
  /** The cluster's clock, which decides whether a value has expired. */
  readonly clusterClock: WallClock;
  readonly hashes: Hashes;
  /** The average number of keys in a chunk; `CHUNK_KEYS` by default. It must be the same on all nodes, or their digests would not match. */
  readonly chunkKeys?: number | undefined;
  /** Called for each record that cannot be decoded. */
  readonly onCorrupt: (key: RecordKey) => void;
}

interface TrackedNamespace {
  readonly placement: Placement;
  readonly chunks: NamespaceChunks;
}

/**
 * Keeps digests, key counts and sizes for this node's whole store, in *chunks* of adjacent keys. Anti-entropy and
 * quotas use them. To *scan* a chunk is to compute them from its rows. A namespace's `list` holds its chunks in order.
 * Digests are sums, so a commit adjusts them incrementally for the rows that it replaces. During a flood of writes,
 * and in a shared store (one database with several nodes), a commit only flags its chunks as stale, and they are
 * rescanned later.
 */
export class StoreChunks {
  readonly digests: PeerDigests;
  readonly #store: Store;
  readonly #catalog: Catalog;
  readonly #scanDependencies: ScanDependencies;
  readonly #namespaces = new Map<NamespaceId, TrackedNamespace>();
  /** The store id under which the digests and sizes were computed. */
  #scannedId: StoreId;
  /** The sizes from before the node started, or before the latest phase of a layout change. They are used until a scan has finished. */
  #former: Map<NamespaceId, SavedSize>;
  /** Whether a layout change may have moved keys since the node started, so that `#former` may be wrong. */
  #haveKeysMoved = false;
  /** The chunks saved before the node started, kept until their namespaces are first used. */
  readonly #savedChunks: Map<NamespaceId, SavedNamespace>;
  /** Limits the CPU time spent on adjusting digests. Once it is used up, commits only flag their chunks as stale. */
  readonly #budget = new AdjustingBudget();

  constructor({ store, storeName, catalog, clock, clusterClock, hashes, chunkKeys, onCorrupt }: StoreChunksOptions) {
    this.digests = new PeerDigests(storeName);
    this.#store = store;
    this.#catalog = catalog;
    this.#scannedId = store.id;
    this.#former = loadSavedSizes(store);
    this.#savedChunks = loadSavedChunks(store);
    const rules = {
      hashes,
      chunkKeys: chunkKeys ?? CHUNK_KEYS,
      replicas: (key: RecordKey) => catalog.holders(key),
      digests: this.digests,
      onCorrupt,
    };
    this.#scanDependencies = { store, clock, wallMs: () => clusterClock.wallMs(), rules };
  }

  /** Subscribes to the store's commits. */
  start(): void {
    const store = this.#store;
    // A shared store has no `onRowChanges`: it does not report the replaced rows, which adjusting a digest requires.
    if (store.onRowChanges) store.onRowChanges(this.#onRowChanges);
    else store.onCommit(({ rows }: StoreCommit) => this.#flagAsStale(rows.map(({ key }) => key)));
    // The saved chunks are loaded, so delete them from disk. A failure is harmless: a full disk is reported elsewhere,
    // and a digest that still includes a removed row only makes anti-entropy rescan its chunk.
    deleteSavedChunks(store).catch(() => undefined);
  }

  readonly #onRowChanges = (changes: readonly RowChange[]): void => {
    const { clock } = this.#scanDependencies;
    const nowMs = clock.monotonicMs();
    const hasBudget = this.#budget.admitChanges(changes.length, nowMs);
    for (const change of changes) {
      const id = namespaceIdOf(change.key);
      const chunks = this.#namespaces.get(id)?.chunks ?? (this.#savedChunks.has(id) ? this.chunksOf(id) : undefined);
      // If the chunk could not be adjusted, still update the namespace's size, because quotas depend on it.
      if (chunks?.adjust(change, hasBudget) || !this.#catalog.mayHaveQuotas) continue;
      const growth = computeRowGrowth(
        change.key,
        change.replaced?.record,
        change.record,
        this.#catalog,
        this.#scanDependencies.wallMs(),
      );
      if (growth) this.onGrowth(growth);
    }
    if (hasBudget) this.#budget.spend(clock.monotonicMs() - nowMs);
  };

  /** Discards all digests and sizes after the layout has changed, because this store may now share different keys with each peer. */
  onLayoutChange(): void {
    // A node that has just started also gets this call, only to learn its existing layout. No keys have moved in that case.
    this.#haveKeysMoved ||= this.#catalog.layout.isChanging;
    this.#former = this.#sizes();
    this.#namespaces.clear();
  }

  /** Discards the chunks of a dropped namespace. Nothing scans them again, so stale ones would stay in `staleCount`. */
  onDrop(id: NamespaceId): void {
    this.#namespaces.delete(id);
  }

  /** How many chunks await a scan. */
  get staleCount(): number {
    let count = 0;
    for (const { chunks } of this.#namespaces.values()) count += chunks.list.staleCount;
    return count;
  }

  /** Saves the sizes for the next start, so that quotas apply from the first request. */
  saveSizes(): Promise<void> {
    return saveSizes(this.#store, this.#sizes());
  }

  /**
   * Saves the digests for the next start. Call this after all writes have stopped. Skips a shared store,
   * which changes while this node is down.
   */
  async saveDigests(): Promise<void> {
    if (!this.#store.onRowChanges) return;
    // Wait for the commits in flight.
    await this.#store.update([], () => ({ writes: [], result: undefined }));
    await saveChunks(this.#store, this.#namespacesToSave());
  }

  *#namespacesToSave(): Generator<SavedNamespace> {
    for (const id of this.namespaces()) {
      const list = this.chunksOf(id)?.list;
      const rules = list?.isScanned && list.length >= SAVED_CHUNKS_MIN && this.#rulesHashOf(id);
      if (rules) yield toSavedNamespace(id, rules, list, this.digests, this.#wallAheadMs);
    }
  }

  /**
   * Hashes the chunk size and the replicas of each partition, on which saved digests depend. Returns `undefined` during a layout change.
   */
  #rulesHashOf(id: NamespaceId): string | undefined {
    const namespace = this.#catalog.byId(id);
    if (!namespace || namespace === 'dropped' || this.#catalog.layoutChange) return undefined;
    const stores = ALL_PARTITIONS.map((one) =>
      this.#catalog.replicasOfPartition(namespace, one).map(({ store }) => store),
    );
    return this.#scanDependencies.rules.hashes.text(JSON.stringify([this.chunkKeys, stores])).toString(16);
  }

  /** The wall-clock time minus the monotonic time. Scan times are saved as wall-clock times, to survive a restart. */
  get #wallAheadMs(): number {
    return this.#scanDependencies.wallMs() - this.#scanDependencies.clock.monotonicMs();
  }

  #sizes(): Map<NamespaceId, SavedSize> {
    const ids = new Set([...this.#former.keys(), ...this.#namespaces.keys()]);
    ids.delete(CATALOG_NAMESPACE);
    const undroppedIds = [...ids].filter((id) => this.#catalog.byId(id) !== 'dropped');
    return new Map(undroppedIds.map((id) => [id, this.#usageOf(id, this.#namespaces.get(id)?.chunks)]));
  }

  get chunkKeys(): number {
    return this.#scanDependencies.rules.chunkKeys;
  }

  /** Flags the chunks of these keys as stale. Code that removes records must call this, because a shared store does not report removals. */
  onRemoved(keys: Iterable<RecordKey>): void {
    if (!this.#store.onRowChanges) this.#flagAsStale(keys);
  }

  /**
   * In a shared store, flags the least recently scanned chunks as stale, if their scans are at least `ageMs` old. Other
   * programs can delete rows from the database, which no digest would otherwise reveal before the weekly full scan.
   */
  flagOldestForRescan(id: NamespaceId, ageMs: number): void {
    const list = this.#store.shared && this.chunksOf(id)?.list;
    if (!list) return;
    const latestMs = this.#scanDependencies.clock.monotonicMs() - ageMs;
    const oldest = Array.from({ length: list.length }, (_none, at) => list.at(at) as ChunkWithStatus)
      .filter(({ chunk }) => chunk.scannedAtMs <= latestMs)
      .sort((one, other) => one.chunk.scannedAtMs - other.chunk.scannedAtMs);
    let bytes = 0;
    for (const { after, chunk } of oldest.slice(0, SPOT_CHECK.chunksMax)) {
      if (bytes < SPOT_CHECK.bytesMax) list.markRangeStale(after, chunk.upTo);
      bytes += chunk.bytes;
    }
  }

  #flagAsStale(keys: Iterable<RecordKey>): void {
    for (const key of keys) this.#namespaces.get(namespaceIdOf(key))?.chunks.list.onChange(key);
  }

  /**
   * Immediately adjusts the size by the bytes that a write has added to a record. Otherwise `usage`
   * would include them only seconds later.
   */
  onGrowth({ key, bytes }: RowGrowth): void {
    const id = namespaceIdOf(key);
    this.chunksOf(id)?.list.onGrowth(key, bytes);
    const formerSize = this.#former.get(id);
    if (formerSize) formerSize.bytes += bytes;
  }

  /** The namespaces whose keys this node's store may hold. */
  namespaces(): readonly NamespaceId[] {
    return [CATALOG_NAMESPACE, ...this.#catalog.retainedNamespaces().map(({ id }) => id)];
  }

  /** Returns the chunks of a namespace. `undefined` if the namespace is unknown here, or its data is being purged. */
  chunksOf(id: NamespaceId): NamespaceChunks | undefined {
    // Discard all digests and sizes if the store has a new id, because its data may have been rolled back to a
    // snapshot, without any commit that would have flagged them as stale.
    if (this.#store.id !== this.#scannedId) {
      this.#namespaces.clear();
      this.#savedChunks.clear();
    }
    this.#scannedId = this.#store.id;
    const placement = this.#placementOf(id);
    const trackedNamespace = this.#namespaces.get(id);
    if (trackedNamespace && placement && isSamePlacement(trackedNamespace.placement, placement))
      return trackedNamespace.chunks;
    this.#namespaces.delete(id);
    const saved = this.#savedChunks.get(id);
    this.#savedChunks.delete(id);
    if (placement === undefined) return undefined;
    const chunks = new NamespaceChunks(id, this.#scanDependencies);
    if (saved && saved.rules === this.#rulesHashOf(id))
      restoreChunks(chunks.list, saved, this.digests, this.#wallAheadMs);
    this.#namespaces.set(id, { placement, chunks });
    return chunks;
  }

  #placementOf(id: NamespaceId): Placement | undefined {
    if (id === CATALOG_NAMESPACE) return 'all';
    const namespace = this.#catalog.byId(id);
    return namespace === 'dropped' ? undefined : namespace?.placement;
  }

  /**
   * The keys and bytes of a namespace in this store. Stale chunks make these numbers lag behind the writes by a few seconds. In a
   * large store with a flood of writes across the whole key space, they can lag by ten minutes or more per million keys.
   */
  usage(id: NamespaceId): Usage {
    const chunks = this.chunksOf(id);
    return chunks ? this.#usageOf(id, chunks) : { keys: 0, bytes: 0, isComplete: true };
  }

  #usageOf(id: NamespaceId, chunks: NamespaceChunks | undefined): Usage {
    const { keys = 0, bytes = 0, isScanned = false } = chunks?.list ?? {};
    const formerSize = isScanned ? undefined : this.#former.get(id);
    if (!formerSize) return { keys, bytes, isComplete: isScanned };
    return {
      keys: Math.max(keys, formerSize.keys),
      bytes: Math.max(bytes, formerSize.bytes),
      isComplete: !this.#haveKeysMoved,
    };
  }
}
