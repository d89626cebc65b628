import {
  compareKeys,
  endOfNamespace,
  type RecordKey,
  type Sequence,
  type StoreId,
  type StoreName,
  storeIdFor,
} from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE, isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import {
  type ChangesPage,
  type DeadRowCursor,
  type DeadRowPage,
  type Decide,
  type PageLimits,
  type RecentRecord,
  type RowPage,
  type ScanLimits,
  type Store,
  type StoreCommit,
  type StoredRow,
  type StoreMetrics,
  StoreMismatchError,
  type TransactionRef,
  type UpdateQueue,
} from '../../ports/store.ts';
import { clearPositions, withMetadataEntry, withMetadataEntryReplaced, withRenewedId } from '../amendments.ts';
import { ReadBatches } from './read-batches.ts';
import type { SharedDatabase } from './shared-database.ts';
import { SharedView } from './shared-view.ts';
import { DatabaseTransactionQueue } from './transaction-queue.ts';

const ID_LENGTH = 16;

export interface SharedStoreOptions {
  readonly database: SharedDatabase;
  readonly storeName: StoreName;
  readonly clock: Clock;
  readonly random: Random;
  /** Receives errors from background work. */
  readonly onError?: (error: unknown) => void;
}

/**
 * Implements the `Store` port on a database, such as PostgreSQL, that several nodes have open concurrently. The
 * database isolates their transactions.
 */
export class SharedStore implements Store {
  readonly isNew: boolean;
  /**
   * Tracks the store's state (`knownState`) and the other nodes' commits by polling the database. Polling stops while
   * the store is unused (`isIdle`). Database requests go through these of its methods:
   * - `runIfOpen` fails if the store is closed.
   * - `runAndMarkUsed` does the same, and keeps the store from going idle.
   * - `readAndCheckForLoss` fails if the database has lost commits that this node has seen, as after a restore.
   */
  readonly shared: SharedView;
  readonly #database: SharedDatabase;
  readonly #storeName: StoreName;
  readonly #random: Random;
  readonly #transactions: DatabaseTransactionQueue;
  readonly #reads: ReadBatches;
  #closing: Promise<void> | undefined;

  constructor({ database, storeName, clock, random, onError }: SharedStoreOptions) {
    this.isNew = database.isNew;
    this.#database = database;
    this.#storeName = storeName;
    this.#random = random;
    const view = new SharedView(database, clock, onError);
    this.shared = view;
    const latestTransaction = (): TransactionRef => view.knownState.latestTransaction;
    this.#transactions = new DatabaseTransactionQueue({
      database,
      clock,
      latestTransaction,
      checkForLossWithOtherNodes: () => view.checkForLossWithOtherNodes(),
      checkLockedState: (state) => view.checkLockedState(state),
      onTransactionDurable: (state, changes) => view.onTransactionDurable(state, changes),
    });
    this.#reads = new ReadBatches({ database, clock, latestTransaction, isRecent: (rows) => view.isRecent(rows) });
  }

  get id(): StoreId {
    return this.shared.knownState.state.id;
  }

  get queue(): UpdateQueue {
    return this.#transactions;
  }

  get sequence(): Sequence {
    return this.shared.knownState.state.sequence;
  }

  get positions(): ReadonlyMap<StoreId, StreamPosition> {
    return this.shared.knownState.state.positions;
  }

  async get(key: RecordKey): Promise<Uint8Array | undefined> {
    return (await this.getRow(key))?.record;
  }

  getRow(key: RecordKey): Promise<StoredRow | undefined> {
    if (this.shared.hasMismatch && !isInCatalog(key)) return Promise.reject(new StoreMismatchError());
    return this.shared.runAndMarkUsed(() => this.#reads.read(key));
  }

  async getTogether(keys: readonly RecordKey[]): Promise<readonly (Uint8Array | undefined)[]> {
    if (this.shared.hasMismatch && !keys.every(isInCatalog)) throw new StoreMismatchError();
    return (await this.shared.runAndMarkUsed(() => this.#reads.readTogether(keys))).map((row) => row?.record);
  }

  /** Always queries the database, so the record's age is 0. */
  async getRecent(key: RecordKey): Promise<RecentRecord> {
    return { record: (await this.getRow(key))?.record, ageMs: 0 };
  }

  update<Result>(keys: readonly RecordKey[], decide: Decide<Result>): Promise<Result> {
    // Checked here, because a transaction also contains other callers' updates, which must not fail along with this update.
    for (const key of keys) {
      const bytes = Buffer.byteLength(key);
      if (bytes === 0 || bytes > this.#database.keyBytesMax)
        return Promise.reject(
          new RangeError('Internal error: a record key is empty or too long to be stored. Please report this bug.'),
        );
    }
    this.shared.markUsed();
    return this.#transactions.update(keys, decide);
  }

  scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    return this.shared.runAndMarkUsed(async () => {
      if (compareKeys(from, to) >= 0) return { rows: [], isComplete: true };
      const page = await this.shared.readAndCheckForLoss(() => this.#database.scan(from, to, limits));
      const isCatalogOnly = isInCatalog(from) && compareKeys(to, endOfNamespace(CATALOG_NAMESPACE)) <= 0;
      if (this.shared.hasMismatch && !isCatalogOnly) throw new StoreMismatchError();
      return page;
    });
  }

  changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    return this.shared.runAndMarkUsed(async () => {
      const page = await this.shared.readAndCheckForLoss(() => this.#database.changes(after, limits));
      if (this.shared.hasMismatch) throw new StoreMismatchError();
      return page;
    });
  }

  /**
   * Pages through the rows that are deleted or expired at `atMs`. An idle store reports none, to avoid a query. So does
   * a store with a mismatch, whose rows cannot be removed.
   */
  async deadRows(atMs: number, after: DeadRowCursor | undefined, limits: PageLimits): Promise<DeadRowPage> {
    if (this.shared.isIdle() || this.shared.hasMismatch) return { rows: [], next: undefined };
    // Garbage collection calls this continuously, so the call itself must not keep the store from going idle.
    const page = await this.shared.runIfOpen(() =>
      this.shared.readAndCheckForLoss(() => this.#database.deadRows(atMs, after, limits)),
    );
    // `hasDeadRows` keeps the store from going idle while rows await garbage collection. Any page with rows sets it.
    // It is cleared when no deleted row is left: at time 0 nothing has expired, so `atMs` 0 lists only deleted rows.
    const isFirstPageOfDeleted = atMs === 0 && after === undefined;
    this.shared.hasDeadRows = page.rows.length > 0 || (this.shared.hasDeadRows && !isFirstPageOfDeleted);
    return page;
  }

  /** Gives the store a new id. `amend` queues a transaction that changes the store's own state, and no record. */
  async renewId(): Promise<void> {
    await this.#transactions.amend(withRenewedId(this.id, storeIdFor(this.#storeName, this.#random.id(ID_LENGTH))));
    this.shared.knownState.markRenewed();
  }

  forgetPositions(): Promise<void> {
    return this.#transactions.amend(clearPositions);
  }

  /** `notes` is the stored name for the metadata entries. */
  metadataEntry(name: string): string | undefined {
    return this.shared.knownState.state.notes.get(name);
  }

  setMetadataEntry(name: string, text: string): Promise<void> {
    return this.#transactions.amend(withMetadataEntry(name, text));
  }

  replaceMetadataEntry(name: string, expected: string | undefined, text: string): Promise<boolean> {
    return this.#transactions.amend(withMetadataEntryReplaced(name, expected, text));
  }

  requireVersion(version: number): Promise<void> {
    return this.shared.runAndMarkUsed(() => this.#database.requireVersion(version));
  }

  metrics(): Promise<StoreMetrics> {
    return this.shared.runAndMarkUsed(() => this.#database.metrics());
  }

  onCommit(listener: (commit: StoreCommit) => void): void {
    this.shared.onCommit(listener);
  }

  close(): Promise<void> {
    this.shared.close();
    this.#closing ??= this.#transactions.close().then(() => this.#database.close());
    return this.#closing;
  }
}
