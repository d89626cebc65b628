// Garbage collection *removes* the rows of deleted and expired keys. A store keeps one small *summary* per namespace of
// all the rows that it has removed, for two purposes:
// - A client may write a removed key again. That write must supersede the tombstone on the replicas that still have it,
//   so its version vector starts from the summary's, which covers all removed records.
// - A watcher that resumes must be told if rows were removed before it saw their deletion or expiry.
// The summary is a metadata entry, which is updated in the transaction that removes the rows.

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
 * The summary of one namespace. The inherited fields serve new writes, and the fields below serve watchers.
 * `seen` is the join of the removed records' version vectors. The optional `scope` keeps new vectors small: if store A
 * occurs only in records removed from partition 7, a new record in partition 8 leaves out A's entry of `seen`.
 */
export interface RemovalSummary extends RemovedWrites {
  /** The highest sequence of a removed row. A watcher that has not read this far may have missed a delete. */
  readonly upTo: Sequence;
  /** The latest expiry time of a removed row. A watcher that has not passed this time may have missed an expiry. */
  readonly expiredUpToMs?: number | undefined;
  /**
   * When the store last removed a strong key whose deletion no watcher could see. Watchers read the rows, and this row
   * still showed the old value, because the node knew only in memory that the delete was chosen.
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

/** Reads and updates the summaries of all namespaces in a store's metadata. */
export class RemovedSummaries {
  /** Caches the name of the last metadata entry, because a newly built string is slow to look up. */
  #lastEntryName = { id: '', name: PREFIX };
  /** Caches the parsed summaries, because every write to a new key reads one. */
  readonly #parsedSummaries = new Map<NamespaceId, ParsedSummary>();
  /** Caches the vector of each partition, but only for the last summary that was used, to save memory. */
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

  /** The version vector that a new record of this key starts from: the part of `seen` for the key's partition. */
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

/** The time of this store's last untraced removal, by the cluster clock. 0 if there was none. */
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

/** Summarizes `rows` by namespace. `catalog` is needed only for `scope`, so registers, without vectors, need none. */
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
