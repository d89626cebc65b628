import { type NamespaceId, namespaceIdOf, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import type { Partition } from '@meridian/core/cluster/placement/partition';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import {
  decodeScope,
  type EncodedScope,
  encodeScope,
  mergeRemovedWrites,
  type RemovedWrites,
  removedWritesInPartition,
  summarizeRemovedRecord,
} from '@meridian/core/replication/removed-writes';
import type { UpdateView } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';

/**
 * A summary of the deleted and expired records that a store has garbage-collected from a namespace. Of the inherited
 * fields, `seen` is the join of the records' version vectors. The optional `scope` lists, for each store id in `seen`,
 * the partitions whose removed records had that id. New records in other partitions need no entry for the id.
 */
export interface RemovalSummary extends RemovedWrites {
  /** The highest sequence of a removed row. */
  readonly upTo: Sequence;
  /** The latest time at which a removed row had expired. */
  readonly expiredUpToMs?: number | undefined;
  /**
   * When the store last removed a register whose deletion was never shown to watchers: its row still had the old value,
   * and the node knew only in memory that the key was deleted.
   */
  readonly unshownAtMs?: number | undefined;
}

interface ParsedSummary {
  readonly text: string;
  readonly removed: RemovalSummary;
}

type StoredSummary = Omit<RemovalSummary, 'seen' | 'scope'> & {
  readonly seen: [StoreId, Sequence][];
  readonly scope?: EncodedScope;
};
type PartitionLookup = Pick<Catalog, 'byId' | 'hasRegionOfSeveralStores' | 'partitionIn'>;

const PREFIX = 'removed/';

/**
 * A key is deleted, this store garbage-collects its tombstone, and a client writes the key again. The new write must
 * supersede the tombstone on replicas that still have it, so it needs the version vector of the removed record.
 * Each namespace therefore has one summary, which joins the version vectors of all its removed records. A write to a
 * key without a record starts from the part of that vector for its partition (`replication/removed-writes.ts`).
 * The summary is a metadata entry, which is updated in the transaction that removes the records.
 */
export class RemovedSummaries {
  /** Caches the name of the last metadata entry, because a newly built string is slow to look up. */
  #lastEntryName = { id: '', name: PREFIX };
  /** Caches the parsed summaries, because every write to a new key reads one. */
  readonly #parsedSummaries = new Map<NamespaceId, ParsedSummary>();
  /** The per-partition vectors of the most recently used summary. Caching them for every namespace would take a lot of memory. */
  #recentVectors: { readonly removed?: RemovalSummary; readonly byPartition: Map<Partition, VersionVector> } = {
    byPartition: new Map(),
  };

  /** The summary of the records that were removed from a namespace. `undefined` if none were. */
  forNamespace(view: Pick<UpdateView, 'metadataEntry'>, id: NamespaceId): RemovalSummary | undefined {
    if (id !== this.#lastEntryName.id) this.#lastEntryName = { id, name: PREFIX + id };
    const text = view.metadataEntry(this.#lastEntryName.name);
    if (text === undefined) return undefined;
    const cachedSummary = this.#parsedSummaries.get(id);
    if (cachedSummary?.text === text) return cachedSummary.removed;
    const stored = JSON.parse(text) as StoredSummary;
    const removed = { ...stored, seen: new Map(stored.seen), scope: decodeScope(stored.scope) };
    this.#parsedSummaries.set(id, { text, removed });
    return removed;
  }

  /** The removed writes that a new record of this key must supersede. */
  removedWritesForKey(
    view: Pick<UpdateView, 'metadataEntry'>,
    key: RecordKey,
    catalog: PartitionLookup,
  ): VersionVector | undefined {
    const removed = this.forNamespace(view, namespaceIdOf(key));
    if (!removed?.scope) return removed?.seen;
    if (removed !== this.#recentVectors.removed) this.#recentVectors = { removed, byPartition: new Map() };
    const partition = catalog.partitionIn({ partitionBy: removed.scope.by }, key);
    const vector = this.#recentVectors.byPartition.get(partition) ?? removedWritesInPartition(removed, partition);
    this.#recentVectors.byPartition.set(partition, vector);
    return vector;
  }

  /**
   * Merges `removed` into the stored summaries, and returns the metadata entries that change. Store them in the
   * transaction that removes the records. `nowMs` serves only to detect a stored `expiredUpToMs` in the future.
   */
  entriesAfterRemoval(
    view: Pick<UpdateView, 'metadataEntry'>,
    removed: ReadonlyMap<NamespaceId, RemovalSummary>,
    nowMs = Number.POSITIVE_INFINITY,
  ): ReadonlyMap<string, string> {
    const entries = new Map<string, string>();
    for (const [id, newRemovals] of removed) {
      const oldSummary = this.forNamespace(view, id);
      const upTo = Math.max(newRemovals.upTo, oldSummary?.upTo ?? 0);
      const { seen, scope } = mergeRemovedWrites(oldSummary ? [oldSummary, newRemovals] : [newRemovals]);
      // Discard a stored time that is in the future. It came from a clock that was ahead, and would hide all new times.
      const oldExpiredUpToMs =
        newRemovals.expiredUpToMs && (oldSummary?.expiredUpToMs ?? 0) > nowMs ? 0 : oldSummary?.expiredUpToMs;
      const expiredUpToMs = Math.max(oldExpiredUpToMs ?? 0, newRemovals.expiredUpToMs ?? 0) || undefined;
      const unshownAtMs = newRemovals.unshownAtMs ?? oldSummary?.unshownAtMs;
      const text = JSON.stringify({
        upTo,
        seen: [...seen],
        expiredUpToMs,
        unshownAtMs,
        scope: scope && encodeScope(scope),
      });
      if (text !== view.metadataEntry(PREFIX + id)) entries.set(PREFIX + id, text);
    }
    return entries;
  }
}

/** The metadata entry with the time of the last *untraced* removal: that of a value without a tombstone. */
const UNTRACED_REMOVAL_ENTRY = 'removed-untraced';

/**
 * Returns the metadata entry that makes the next backup a full one. Store it when this store removes values that were
 * deleted elsewhere, and whose tombstones it never held. The existing backup still has those values, and would never
 * get tombstones for them.
 */
export function untracedRemovalEntry(nowMs: number): readonly [string, string] {
  return [UNTRACED_REMOVAL_ENTRY, String(nowMs)];
}

/** When this store last removed values without having held their tombstones, by the cluster's clock. 0 if it never did. */
export function readUntracedRemovalAtMs(store: Pick<UpdateView, 'metadataEntry'>): number {
  return Number(store.metadataEntry(UNTRACED_REMOVAL_ENTRY) ?? 0);
}

interface RemovedRow {
  readonly key: RecordKey;
  readonly sequence: Sequence;
  readonly vector: VersionVector;
  readonly expiredAtMs?: number | undefined;
  readonly unshownAtMs?: number | undefined;
}

/** Summarizes the rows that are being removed, for each namespace. Registers have no version vector, and so need no `catalog`. */
export function summarizeRemovedRows(
  rows: readonly RemovedRow[],
  catalog?: PartitionLookup,
): Map<NamespaceId, RemovalSummary> {
  const removed = new Map<NamespaceId, RemovalSummary>();
  for (const [id, namespaceRows] of Map.groupBy(rows, ({ key }) => namespaceIdOf(key))) {
    // With one store per region, every partition is written by the same stores, so the summary needs no `scope`.
    const namespace = catalog?.hasRegionOfSeveralStores ? catalog.byId(id) : undefined;
    const writesOf = ({ key, vector }: RemovedRow): RemovedWrites =>
      catalog && namespace && namespace !== 'dropped'
        ? summarizeRemovedRecord(vector, namespace.partitionBy ?? 'key', catalog.partitionIn(namespace, key))
        : { seen: vector };
    removed.set(id, {
      ...mergeRemovedWrites(namespaceRows.map(writesOf)),
      upTo: namespaceRows.reduce((most, { sequence }) => Math.max(most, sequence), 0) as Sequence,
      expiredUpToMs: namespaceRows.reduce((most, { expiredAtMs }) => Math.max(most, expiredAtMs ?? 0), 0),
      unshownAtMs: namespaceRows.findLast(({ unshownAtMs }) => unshownAtMs !== undefined)?.unshownAtMs,
    });
  }
  return removed;
}
