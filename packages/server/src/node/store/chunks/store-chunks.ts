import { type NamespaceId, namespaceIdOf, type RecordKey, type StoreId } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { isSamePlacement, type Placement } from '@meridian/core/cluster/placement/layout';
import { CHUNK_KEYS } from '@meridian/core/replication/digests/chunk-count';
import type { Clock, WallClock } from '../../../ports/clock.ts';
import type { Hashes } from '../../../ports/hash.ts';
import type { Store } from '../../../ports/store.ts';
import type { Catalog } from '../catalog.ts';
import type { Growth } from '../growth.ts';
import { type CountParts, NamespaceChunks } from './namespace-chunks.ts';
import { type SavedSize, savedSizes, saveSizes } from './saved-sizes.ts';

/** The size of a namespace in this node's store. */
export interface Usage {
  /** The number of keys that have a live value. */
  readonly keys: number;
  /** The size of those keys and their records. Deleted and expired values that wait for removal are not included. */
  readonly bytes: number;
  /** Whether the size is known: from a scan of the whole namespace, or as it was saved before the node started. */
  readonly isComplete: boolean;
}

export interface StoreChunksOptions {
  readonly store: Store;
  readonly catalog: Catalog;
  readonly clock: Clock;
  /** The cluster's clock, which decides whether a value has expired. */
  readonly clusterClock: WallClock;
  readonly hashes: Hashes;
  /** The average number of keys in a chunk; `CHUNK_KEYS` by default. It must be the same on all nodes, or their digests would not match. */
  readonly chunkKeys?: number | undefined;
  /** Called for each record that cannot be decoded. */
  readonly onDamaged: (key: RecordKey) => void;
}

interface Counted {
  readonly placement: Placement;
  readonly chunks: NamespaceChunks;
}

/**
 * Keeps digests, key counts and sizes for this node's whole store, in chunks of adjacent keys. Anti-entropy and quotas use them.
 *
 * A commit only flags its chunks as stale, and they are scanned ("counted") again later. So writes cost nothing extra, and the same code
 * serves every storage engine.
 */
export class StoreChunks {
  readonly #store: Store;
  readonly #catalog: Catalog;
  readonly #parts: CountParts;
  readonly #namespaces = new Map<NamespaceId, Counted>();
  #countedId: StoreId;
  /** The sizes from before the start, or before the latest phase of a change of the layout. They stand in until a scan has ended. */
  #former: Map<NamespaceId, SavedSize>;
  #haveKeysMoved = false;

  constructor({ store, catalog, clock, clusterClock, hashes, chunkKeys, onDamaged }: StoreChunksOptions) {
    this.#store = store;
    this.#catalog = catalog;
    this.#countedId = store.id;
    this.#former = savedSizes(store);
    const rules = {
      hashes,
      chunkKeys: chunkKeys ?? CHUNK_KEYS,
      replicas: (key: RecordKey) => catalog.holders(key),
      onDamaged,
    };
    this.#parts = { store, clock, wallMs: () => clusterClock.wallMs(), rules };
  }

  /**
   * Discards all digests and sizes after the layout has changed, because digests are kept per set of replicas, and keys may now have other
   * replicas.
   */
  onLayoutChange(): void {
    // A node that has just started only learns here which layout it had.
    this.#haveKeysMoved ||= this.#catalog.layout.isChanging;
    this.#former = this.#sizes();
    this.#namespaces.clear();
  }

  /** Keeps the sizes for the next start, so that quotas hold from its first request on. */
  save(): Promise<void> {
    return saveSizes(this.#store, this.#sizes());
  }

  #sizes(): Map<NamespaceId, SavedSize> {
    const ids = new Set([...this.#former.keys(), ...this.#namespaces.keys()]);
    ids.delete(CATALOG_NAMESPACE);
    const kept = [...ids].filter((id) => this.#catalog.byId(id) !== 'dropped');
    return new Map(kept.map((id) => [id, this.#usageOf(id, this.#namespaces.get(id)?.chunks)]));
  }

  get chunkKeys(): number {
    return this.#parts.rules.chunkKeys;
  }

  /**
   * Flags the chunks of these keys as stale. Code that removes records must call it, because the store's `onCommit` reports no removals.
   */
  onChange(keys: Iterable<RecordKey>): void {
    for (const key of keys) this.#namespaces.get(namespaceIdOf(key))?.chunks.list.onChange(key);
  }

  /** Adjusts the size at once by the bytes that a write has added to a record. Otherwise `usage` would show them only seconds later. */
  onGrowth({ key, bytes }: Growth): void {
    const id = namespaceIdOf(key);
    this.of(id)?.list.onGrowth(key, bytes);
    const former = this.#former.get(id);
    if (former) former.bytes += bytes;
  }

  /** The namespaces whose keys this node's store may hold. */
  namespaces(): readonly NamespaceId[] {
    return [CATALOG_NAMESPACE, ...this.#catalog.held().map(({ id }) => id)];
  }

  /** Returns the chunks of a namespace. `undefined` if the namespace is unknown here, or its data is being purged. */
  of(id: NamespaceId): NamespaceChunks | undefined {
    // Discard all digests and sizes if the store has a new id, because its data may have been replaced by an older copy, without any commit
    // that would have flagged them as stale.
    if (this.#store.id !== this.#countedId) this.#namespaces.clear();
    this.#countedId = this.#store.id;
    const placement = this.#placementOf(id);
    const known = this.#namespaces.get(id);
    if (known && placement && isSamePlacement(known.placement, placement)) return known.chunks;
    this.#namespaces.delete(id);
    if (placement === undefined) return undefined;
    const chunks = new NamespaceChunks(id, this.#parts);
    this.#namespaces.set(id, { placement, chunks });
    return chunks;
  }

  #placementOf(id: NamespaceId): Placement | undefined {
    if (id === CATALOG_NAMESPACE) return 'all';
    const namespace = this.#catalog.byId(id);
    return namespace === 'dropped' ? undefined : namespace?.placement;
  }

  /**
   * The keys and bytes of a namespace in this store. The figures normally lag behind the writes by a few seconds. In a large store with
   * constant writes all over the key space, they lag by a few minutes for each million keys.
   */
  usage(id: NamespaceId): Usage {
    const chunks = this.of(id);
    return chunks ? this.#usageOf(id, chunks) : { keys: 0, bytes: 0, isComplete: true };
  }

  #usageOf(id: NamespaceId, chunks: NamespaceChunks | undefined): Usage {
    const { keys = 0, bytes = 0, isCounted = false } = chunks?.list ?? {};
    const former = isCounted ? undefined : this.#former.get(id);
    if (!former) return { keys, bytes, isComplete: isCounted };
    return {
      keys: Math.max(keys, former.keys),
      bytes: Math.max(bytes, former.bytes),
      isComplete: !this.#haveKeysMoved,
    };
  }
}
