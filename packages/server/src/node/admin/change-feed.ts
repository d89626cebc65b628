import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, NO_SEQUENCE, namespaceIdOf, plainKeyOf, type Sequence } from '@meridian/core/base/ids';
import { isIdempotencyRecordKey } from '@meridian/core/consensus/transactions/idempotency-records';
import { uncompressedRecordSize } from '@meridian/core/record/view/key-parts';
import { decodeRowAsRecord, isReadable } from '@meridian/core/replication/stored-record';
import type { StoredRow } from '../../ports/store.ts';
import type { Gc } from '../gc/gc.ts';
import { defaultNotYetKnownError, namespaceNotFound } from '../namespaces/namespace-errors.ts';
import type { ChangeService, ChangesResult } from '../service/replication.ts';
import type { NodeContext } from '../store/context.ts';
import { ensureMayRead } from '../store/health/readiness.ts';
import { type LackingStoresContext, refillAdvice, storesLackingRows } from '../store/losses/lacking-stores.ts';
import { corruptRecordError, rethrowAsMeridianError } from '../store/store-errors.ts';
import { toPortableRecord } from './portable-record.ts';

type Dependencies = LackingStoresContext & Pick<NodeContext, 'catalog' | 'localStore' | 'status' | 'valueCompressor'>;

const CHANGES_BYTES_MAX = 8 * 1024 * 1024;
/**
 * A record's partial updates count toward the page's byte limit with this weight, because applying them to their object
 * takes about this many times as long as listing the same number of bytes.
 */
const PARTIAL_UPDATE_WEIGHT = 16;
/**
 * The maximum number of tracked readers of the change feed, each identified by the sequence that it
 * has reached. An evicted reader may have to restart from sequence 0.
 */
const READERS_MAX = 10_000;

/**
 * Serves the change feed: the keys that were written in this store, in sequence order.
 * Suppose that a key is deleted at sequence 7, and its tombstone is garbage collected (*removed*) while a reader is
 * still at 5. The store no longer lists the key, so the feed adds it from `removedKeys`, which remembers such keys for
 * an hour. If `removedKeys` no longer has, or never had, a key that a reader needs, the reader gets CHANGES_FORGOTTEN.
 */
export class ChangeFeed implements ChangeService {
  readonly #context: Dependencies;
  readonly #removedKeys: Gc['removedKeys'];
  /**
   * The readers of the feed, each identified by the sequence that it has reached. The value is the time at which the
   * reader started or last caught up. That time is a counter of `removedKeys`, which orders reads and removals. A
   * reader needs only the keys that were removed after that time.
   */
  readonly #readers = new Map<Sequence, number>();

  constructor(context: Dependencies, removedKeys: Gc['removedKeys']) {
    this.#context = context;
    this.#removedKeys = removedKeys;
  }

  /**
   * A page of the changes after the sequence `since`. Each key appears once, with its current record. A
   * removed key has a record without values. At most `limit` rows are read. The catalog's rows are
   * omitted, and so are other namespaces if `namespaceName` is given.
   * @throws NAMESPACE_NOT_FOUND, STORE_UNAVAILABLE, REPLICA_UNAVAILABLE; CHANGES_FORGOTTEN if keys were removed that have dropped out of the feed
   */
  async after(since: number, limit: number, namespaceName: string | undefined): Promise<ChangesResult> {
    ensureMayRead(this.#context);
    const { store, catalog } = this.#context;
    // The catalog is the store's list of namespaces. It withholds the namespace `default` until it knows whether the
    // cluster has changed that namespace, for example by a restore.
    if (catalog.isDefaultWithheld) throw defaultNotYetKnownError();
    if (namespaceName !== undefined && !catalog.get(namespaceName))
      throw namespaceNotFound(namespaceName, catalog.restorable());
    const sinceSequence = since as Sequence;
    if (sinceSequence === NO_SEQUENCE) this.#rejectIfLackingRows();
    this.#reportUnobservedRemovals();
    const now = this.#removedKeys.nextLogicalTime();
    // A reader at sequence 0 (`NO_SEQUENCE`) starts now. An untracked reader may have started at any time.
    const readerStartTime =
      sinceSequence === NO_SEQUENCE ? now : (this.#readers.get(sinceSequence) ?? Number.NEGATIVE_INFINITY);
    const page = await store
      .changes(sinceSequence, { rowsMax: limit, bytesMax: CHANGES_BYTES_MAX })
      .catch(rethrowAsMeridianError);
    const removed = this.#removedKeys.listAfter(sinceSequence, readerStartTime);
    if (!removed) throw changesForgottenError();
    // The page covers the sequences up to `page.upTo`. `page.isComplete` means that it has reached the store's end.
    const rows = mergeRemovedKeys(
      page.rows,
      removed.filter(({ sequence }) => sequence <= page.upTo),
      limit,
    );
    const { changes, read: rowsUsed } = this.#toChanges(rows.slice(0, limit), namespaceName);
    const isTruncated = rowsUsed < rows.length;
    const upTo = isTruncated ? (rows[rowsUsed - 1] as StoredRow).sequence : page.upTo;
    const isComplete = page.isComplete && !isTruncated;
    this.#trackReader(upTo, isComplete ? now : readerStartTime);
    return { store: store.id, changes, upTo, isComplete };
  }

  /**
   * A reader that starts over discards the keys that the feed does not list. A cluster's only store is exempt, because
   * no other feed has more keys.
   */
  #rejectIfLackingRows(): void {
    const { peers, self } = this.#context;
    if (!storesLackingRows(this.#context).includes(self.store) || peers.otherStores().length === 0) return;
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      `This change feed cannot list all keys until its store is refilled, so read the feed of another store. ${refillAdvice([self.store])}`,
      { store: self.store },
    );
  }

  /**
   * Notifies `RemovedKeys` of tombstone removals that this process did not observe: those by other nodes
   * of a shared store, or by this node before a restart.
   */
  #reportUnobservedRemovals(): void {
    const { catalog, localStore } = this.#context;
    // `retainedNamespaces` lists the namespaces whose data is kept, including dropped ones that can still be restored.
    for (const { id } of catalog.retainedNamespaces()) {
      // The summary is durable. Its `upTo` is the highest sequence of any row that was removed from the namespace.
      const removed = localStore.removalSummaryOf(id);
      if (removed) this.#removedKeys.detectMissedRemovals(removed.upTo);
    }
  }

  #trackReader(upTo: Sequence, readerStartTime: number): void {
    this.#readers.delete(upTo);
    this.#readers.set(upTo, readerStartTime);
    for (const oldest of this.#readers.keys()) {
      if (this.#readers.size <= READERS_MAX) break;
      this.#readers.delete(oldest);
    }
  }

  /** Converts rows until their decompressed values fill a page. `read` is the number of rows that were used. */
  #toChanges(
    rows: readonly StoredRow[],
    namespaceName: string | undefined,
  ): { readonly changes: Change[]; readonly read: number } {
    const { valueCompressor, localStore } = this.#context;
    const changes: Change[] = [];
    let bytes = 0;
    for (const [read, { key, sequence, record }] of rows.entries()) {
      if (bytes >= CHANGES_BYTES_MAX) return { changes, read };
      const name = this.#liveNamespaceName(namespaceIdOf(key));
      if (name === undefined || isIdempotencyRecordKey(key) || (namespaceName !== undefined && name !== namespaceName))
        continue;
      if (!isReadable(record)) {
        localStore.onCorrupt(key);
        throw corruptRecordError(key);
      }
      const decoded = decodeRowAsRecord(record);
      if (!decoded) continue;
      // `decoded.changes` are the record's partial updates, not changes of the feed. Such a record is returned in
      // two forms: as stored, and with the updates applied.
      bytes += decoded.changes
        ? 2 * uncompressedRecordSize(decoded) + PARTIAL_UPDATE_WEIGHT * decoded.changes.bytes
        : uncompressedRecordSize(decoded);
      changes.push({
        sequence,
        record: toPortableRecord(name, plainKeyOf(key), decoded, valueCompressor.synchronous.decompress),
      });
    }
    return { changes, read: rows.length };
  }

  /** The name of a live namespace. `undefined` for the catalog, and for namespaces that were dropped. */
  #liveNamespaceName(id: NamespaceId): string | undefined {
    const { catalog } = this.#context;
    const namespace = catalog.byId(id);
    if (!namespace || namespace === 'dropped') return undefined;
    return catalog.get(namespace.name) === namespace ? namespace.name : undefined;
  }
}

type Change = ChangesResult['changes'][number];

/**
 * Merges a page of rows with the removed keys, in sequence order. A key that was removed after the
 * page was read is in both lists, and is returned once.
 */
function mergeRemovedKeys(
  rows: readonly StoredRow[],
  removed: readonly StoredRow[],
  limit: number,
): readonly StoredRow[] {
  if (removed.length === 0) return rows;
  const inPage = new Set(rows.map(({ sequence }) => sequence));
  const missingFromPage = removed.filter(({ sequence }) => !inPage.has(sequence)).slice(0, limit + 1);
  return [...rows, ...missingFromPage].sort((left, right) => left.sequence - right.sequence);
}

function changesForgottenError(): MeridianError {
  return new MeridianError(
    'CHANGES_FORGOTTEN',
    'The change feed no longer lists some deletions that were made after the sequence number in "since". Read it again with "since=0", and then discard your copies of any keys that were not listed.',
  );
}
