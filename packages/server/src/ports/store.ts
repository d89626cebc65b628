// The interface to a store, which the adapters for LevelDB and PostgreSQL implement. Start with `Store`, at the end.
// Each write gets the store's next *sequence* number. All writes go through `Store.update`, which takes a `decide`
// function from the current records to the writes.

import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { StreamPosition } from '@meridian/core/replication/change-stream';

/**
 * A record as a store holds it. `record` is its encoding (`core/record/codec/record-codec`), and `sequence` is the
 * number that this store gave to the key's last write.
 */
export interface StoredRow {
  readonly key: RecordKey;
  readonly sequence: Sequence;
  readonly record: Uint8Array;
}

export interface RecordWrite {
  readonly key: RecordKey;
  /** The new bytes. `null` removes the record and its index row, and uses no sequence. */
  readonly record: Uint8Array | null;
  /** How many sequences the write uses, by default 1. A write with three dots uses three, and the row gets the last. */
  readonly sequences?: number;
}

/** What a `decide` function sees: the state of the store after all earlier updates. */
export interface UpdateView {
  readonly store: StoreId;
  /** The sequence that the first write of this decision gets; the next gets one more, and so on. */
  readonly nextSequence: Sequence;
  /**
   * For each store, the sequence up to which this store has merged its writes (its *claim*). For this store itself, its
   * own sequence.
   */
  readonly claims: VersionVector;
  /** Returns the record of the key at index `at` in the keys that were passed to `update`. */
  record(at: number): Uint8Array | undefined;
  /** How far this store has replicated the writes of the store `origin`. */
  position(origin: StoreId): StreamPosition | undefined;
  metadataEntry(name: string): string | undefined;
}

export interface UpdateDecision<Result> {
  /** The records to put or remove. Each key may occur once, and must be one of those passed to `update`. */
  readonly writes: readonly RecordWrite[];
  /**
   * Replication positions to set, by the store that they follow. They are stored in the same transaction as the
   * records.
   */
  readonly positions?: ReadonlyMap<StoreId, StreamPosition>;
  /** Metadata entries to set, by name. They are stored in the same transaction as the records. */
  readonly metadataEntries?: ReadonlyMap<string, string>;
  /**
   * Set this if the update only sets metadata entries that must be stored before records can be removed.
   * Like a removal, it then succeeds on a full disk.
   */
  readonly leadsToRemoval?: true;
  /**
   * Extra CPU work that the decision took, expressed as bytes read. It counts towards the size limit of the group
   * commit.
   */
  readonly workBytes?: number;
  readonly result: Result;
}

/**
 * Computes the writes of an update from the current records. It must have no side effects, because it may run more than
 * once. If it throws, only its own update fails.
 */
export type Decide<Result> = (view: UpdateView) => UpdateDecision<Result>;

/**
 * Changes that became durable, made by any node of the store. Each commit starts at the sequence where the previous
 * commit ended.
 */
export interface StoreCommit {
  readonly from: Sequence;
  readonly upTo: Sequence;
  /**
   * The rows written, in the order of their sequences. A key that was written twice occurs once, with its last value.
   */
  readonly rows: readonly StoredRow[];
  /**
   * `true` if this commit and the earlier ones together have reported every row that the store holds up to `upTo`. If
   * `false`, keys may have changed that are not in `rows`.
   */
  readonly listsAllRows: boolean;
}

/** What a commit did to one key. A removal has no `record`, and a new key no `replaced`. */
export interface RowChange {
  readonly key: RecordKey;
  readonly record?: Uint8Array;
  readonly replaced: { readonly record: Uint8Array } | undefined;
}

/** A record, possibly from a cache. */
export interface RecentRecord {
  readonly record: Uint8Array | undefined;
  /** The record was up to date at most this long ago. 0 if it comes from the store itself. */
  readonly ageMs: number;
}

export interface RowPage {
  readonly rows: readonly StoredRow[];
  /** Whether the page ends at the end of the range, not at a limit. */
  readonly isComplete: boolean;
  /**
   * If the last row that the scan examined was left out (see `MayLeaveOut`), this is its key. The next page continues
   * after it.
   */
  readonly leftOutUpTo?: RecordKey | undefined;
}

/** Tells a scan whether it may omit a row from its page. The bytes of `record` are valid only during the call. */
export type MayLeaveOut = (key: RecordKey, record: Uint8Array) => boolean;

export interface ChangesPage extends RowPage {
  /**
   * The sequence up to which this page covers the changes: that of its last row, or the store's own sequence if the
   * page is complete.
   */
  readonly upTo: Sequence;
}

/** A paging cursor of `Store.deadRows`, which lists deleted and expired (*dead*) rows. It survives a restart. */
export type DeadRowCursor = string;

export interface DeadRowPage {
  readonly rows: readonly StoredRow[];
  /** Where the next page starts; `undefined` at the end. A page may be empty although others follow. */
  readonly next: DeadRowCursor | undefined;
}

export interface PageLimits {
  readonly rowsMax: number;
  /** A page ends after the row that brings it to this many bytes. So it has at least one row, if there is any. */
  readonly bytesMax: number;
}

export interface ScanLimits extends PageLimits {
  /** If set, the scan starts at the end of the range and returns rows in descending order. */
  readonly isReverse?: boolean | undefined;
}

export interface StoreMetrics {
  readonly engine: string;
  readonly records: number;
  readonly bytesUsed: number;
  /** The part of `bytesUsed` that is preallocated and holds no data, as in a write-ahead log. */
  readonly bytesPreallocated?: number;
  /**
   * The free space, including reusable space in the store's own files. `undefined` if unknown, as for a database on
   * another machine.
   */
  readonly bytesFree: number | undefined;
}

export class StoreFullError extends Error {
  override readonly name = 'StoreFullError';
}

export class StoreFailedError extends Error {
  override readonly name = 'StoreFailedError';
  /** Whether the failed write may still be present after the store is reopened. */
  readonly isDoubtful: boolean;

  constructor(message: string, options: { readonly cause?: unknown; readonly isDoubtful?: boolean } = {}) {
    super(message, options);
    this.isDoubtful = options.isDoubtful ?? false;
  }
}

/** A read or update was rejected because of `SharedStoreAccess.hasMismatch`. Nothing was written. */
export class StoreMismatchError extends StoreFailedError {
  constructor() {
    super('the table "records" of the database was emptied, or restored without the other tables');
  }
}

export type StoreOpenProblem =
  'IN_USE' | 'NOT_A_DIRECTORY' | 'NOT_WRITABLE' | 'NO_SPACE' | 'OTHER_STORE' | 'UNKNOWN_FORMAT' | 'UNREADABLE';

/** Why a store cannot be opened. The message is one line for the operator, with the path. */
export class StoreOpenError extends Error {
  override readonly name = 'StoreOpenError';
  readonly problem: StoreOpenProblem;

  constructor(problem: StoreOpenProblem, message: string, cause?: unknown) {
    super(message, { cause });
    this.problem = problem;
  }
}

/** The record keys with `from <= key < to`. */
export interface KeySpan {
  readonly from: RecordKey;
  readonly to: RecordKey;
}

/**
 * A store sets this metadata entry when it has repaired incorrect rows. The node clears the entry once
 * it has discarded what it had derived from those rows.
 */
export const REPAIRED_METADATA = 'repaired';

/**
 * A shared store sets this metadata entry to its id when it finds a mismatch (`SharedStoreAccess.hasMismatch`). The
 * node ends the mismatch by clearing the entry, once it no longer claims the writes that the rows may lack.
 */
export const MISMATCH_METADATA = 'mismatched-records';

/**
 * The metadata entry in which the node records protocol versions, as JSON. Its `needed` field is the
 * last version passed to `requireVersion`.
 */
export const PROTOCOL_METADATA = 'protocol';

/** The metadata entry with the id of the store's cluster. Once set, it never changes. */
export const CLUSTER_ID_METADATA = 'cluster-id';

/** Resolves with the reason why a database must not be used, if any. Returns `undefined` if there is nothing to check. */
export type HistoryCheck = (hasLostCommits: boolean) => Promise<string | undefined> | undefined;

/** The metadata entry that a store has if it was rebuilt from a corrupt store. Its value is a `Salvage` as JSON. */
export const SALVAGE_METADATA = 'salvage';

/**
 * Describes a *salvage*: the rebuilding of a corrupt store from its readable data. The new store has a new id and no
 * replication positions, so it must be bootstrapped again from other replicas.
 */
export interface Salvage {
  /** The recovery stage. The store sets `salvaged`. The node sets `filling` during the bootstrap, then `filled`. */
  readonly stage: 'salvaged' | 'filling' | 'filled';
  /** The names of the corrupt files, without their directory. */
  readonly files: readonly string[];
  /** The key ranges in which records may be missing, or older than their last write. */
  readonly lost: readonly KeySpan[];
  /** The ids that the store had before its salvages, where readable. The store recognizes its backups by them. */
  readonly formerIds?: readonly StoreId[];
}

export function parseSalvage(metadataEntry: string | undefined): Salvage | undefined {
  return metadataEntry === undefined ? undefined : (JSON.parse(metadataEntry) as Salvage);
}

/**
 * The extra interface of a store that several nodes share, such as one in PostgreSQL. It keeps this process's view of
 * the store current.
 */
export interface SharedStoreAccess {
  /**
   * Reads what any node committed before this call. When it resolves, `sequence`, positions and metadata
   * entries are up to date, and `onCommit` was called for each commit.
   * @throws StoreFailedError
   */
  refresh(): Promise<void>;
  /**
   * Whether the database responds to this process. `false` once a query has waited for a second, until a query gets a
   * response.
   */
  readonly isResponding: boolean;
  /**
   * Whether the store's records are from another time than its state (a *mismatch*), because their table was emptied or
   * restored alone. Reads and updates of records then fail with StoreMismatchError. Only the catalog's records are
   * exempt, because a node needs them to start, to check permissions and to forward requests.
   */
  readonly hasMismatch: boolean;
  /** Set if a database responds, but must not be used. A message for operators, with the remedy. */
  readonly rejection?: string | undefined;
  /**
   * Set while another listed server is a primary with a different history of the store. A message for operators, with
   * the remedy.
   */
  readonly otherPrimary?: string | undefined;
  /**
   * The monotonic time before which `onCommit` has been called for every commit. It advances only when the database, or
   * all other nodes of the store, report the store's current sequence.
   */
  readonly caughtUpAsOfMs: number;
  /**
   * The monotonic time up to which `metadataEntry` reflects all changes. While the store is in use, it is at most half
   * a second ago.
   */
  readonly metadataAsOfMs: number;
  /**
   * Ensures that `metadataAsOfMs` is at most `ageMs` before this call. Unlike `refresh`, it reads no rows.
   * @throws StoreFailedError
   */
  refreshMetadata(ageMs: number): Promise<void> | undefined;
  /**
   * Call this if the machine may have been suspended until now. The store's cached state, and the
   * results of its pending queries, may then be arbitrarily stale.
   */
  onWake(): void;
  /** The monotonic time of the last `onWake`. */
  readonly wokeAtMs: number;
  /** Tells the store that at the monotonic time `atMs`, no other node had seen a sequence higher than `sequence`. */
  recordOthersSequence(sequence: Sequence, atMs: number): void;
  /**
   * Passes on a commit that another node has reported. This only saves a query, so reports may come late, twice, or
   * never.
   */
  applyCommitNotice(notice: CommitNotice): void;
  /** Called after each transaction of this process that changed something, so that the other nodes can be notified. */
  onChange(listener: (notice: CommitNotice) => void): void;
  /**
   * Called if the database is older than what this process has seen of it: it was restored from a backup, or failed
   * over to a standby that lagged. Updates then fail until `renewId`.
   */
  onRegressed(listener: (seen: Sequence) => void): void;
  /**
   * Registers `check`, which runs if the database has lost commits, or has a store id that this process did not give
   * it. Updates fail until the check has passed. If it rejects the database, all reads and updates fail for good.
   */
  onHistoryChanged(check: HistoryCheck): void;
  /** The latest transaction of any node that this process knows of. */
  readonly latestTransaction: TransactionRef;
  /**
   * Registers `ask`, which queries the store's other nodes. After the write connection was lost, the database may lack
   * transactions that only those nodes know of, so the next write waits for `ask`. It never rejects, and resolves with
   * each node's latest transaction, or `undefined` for a node that does not respond.
   */
  onReconnected(ask: () => Promise<readonly (TransactionRef | undefined)[]>): void;
  /**
   * The newest timeline (one primary's period in the database's history) that this process knows of. `undefined` before
   * the first failover, or if the engine has no timelines.
   */
  readonly timeline: Timeline | undefined;
  /**
   * Reports that another node of the store has seen this timeline. No later read or write uses a server that the
   * timeline has replaced.
   */
  followTimeline(timeline: Timeline): void;
  /**
   * Set if a standby was promoted and then vanished, while the previous primary still has every known transaction. It
   * stays set after this process has returned to that primary.
   */
  readonly unusedTimeline?: UnusedTimeline | undefined;
  /** Drops this process's row cache, which may hold values that the database no longer has. */
  clearRowCache(): void;
  /** The weaknesses found by the last inspection of the database. */
  readonly warnings: readonly DatabaseWarning[];
}

/**
 * One primary's period in the history of a replicated database. Each promotion of a standby starts a timeline with a
 * higher number.
 */
export interface Timeline {
  /** Identifies the database cluster. Numbers of different clusters are not comparable. */
  readonly system: string;
  readonly number: number;
  /** When the timeline's primary was first seen, by that server's clock. */
  readonly seenAtMs: number;
}

/**
 * A timeline whose primary is gone, while the previous primary responds and has every transaction that this process
 * knows of.
 */
export interface UnusedTimeline {
  readonly timeline: Timeline;
  /** The monotonic times at which this process first connected to the database, and first learned of the timeline. */
  readonly connectedAtMs: number;
  readonly learnedAtMs: number;
  /**
   * Returns to the previous primary, unless already done. Call it only if no node of the store has used the timeline.
   */
  abandon(): void;
}

export interface DatabaseWarning {
  /** A message for operators, with the remedy. It is shown after the node's name. */
  readonly text: string;
  /** Whether it applies only if the store holds a strong namespace. */
  readonly isForStrongOnly?: boolean;
}

/**
 * Identifies the transaction that produced a database state. The version alone does not: a database
 * that was restored from a backup reissues the same versions.
 */
export interface TransactionRef {
  readonly id: StoreId;
  /** A counter that increases by one with each transaction that changes anything. */
  readonly version: number;
  /** A unique name of the transaction. */
  readonly transaction: string;
}

/** The message with which a node tells the other nodes of a shared store about its commit. */
export interface CommitNotice {
  readonly store: StoreId;
  readonly from: Sequence;
  readonly upTo: Sequence;
  /** The rows of the commit, or `undefined` if they were too many to send. */
  readonly rows: readonly StoredRow[] | undefined;
  /** Whether positions, metadata entries or the id changed too. */
  readonly changesState: boolean;
  /**
   * Identifies this transaction and its predecessor (`before`). A node that knows the predecessor has missed no commit.
   */
  readonly transaction: { readonly version: number; readonly name: string; readonly before: string };
}

/** This process's updates that are waiting to commit. A backup that falls behind pauses them. */
export interface UpdateQueue {
  /**
   * While the queue is paused, no further commit starts, and the updates keep their order. Closing the store ends the
   * pause.
   */
  setPaused(isPaused: boolean): void;
  /** Like `Store.update` without keys, but it skips ahead of queued updates, and also runs during a pause. */
  updateFirst(decide: Decide<void>): Promise<void>;
}

/**
 * One durable copy of some partitions. `test/conformance/store.ts` checks each adapter for these guarantees:
 * - when `update` resolves, its writes are on disk, and survive SIGKILL and power loss
 * - nothing is visible to `get`, `scan`, `changes` or `onCommit` before it is on disk. Reads may show
 * a commit a moment before `sequence` and `onCommit` do, never after
 * - updates take effect one after another, in call order. A failed update has no effect
 * - a sequence that was visible is never used again, not even after a restart
 */
export interface Store {
  readonly id: StoreId;
  /** Whether the disk was empty when the store was opened. */
  readonly isNew: boolean;
  /** A fingerprint of the store's file, which differs on a cloned disk. `undefined` if clones cannot be detected. */
  readonly fileCreationTime?: string | undefined;
  /** Set if several nodes share the store. This process's view of the store may then be stale until `refresh`. */
  readonly shared?: SharedStoreAccess;
  readonly queue: UpdateQueue;
  /**
   * Set once the open store has detected corrupt files: their names, where known. From then on all reads
   * and updates fail. Intact data can be salvaged when the store is reopened.
   */
  readonly corruptFiles?: readonly string[] | undefined;
  /** The sequence of the last durable write; 0 for an empty store. The store numbers its writes consecutively. */
  readonly sequence: Sequence;
  /** Per other store, how far this store has durably replicated that store's writes. */
  readonly positions: ReadonlyMap<StoreId, StreamPosition>;

  /**
   * Reads the record of a key. It returns synchronously if it need not wait. It never throws: a failure is a rejected
   * promise.
   */
  get(key: RecordKey): Uint8Array | undefined | Promise<Uint8Array | undefined>;
  /** Like `get`, but also returns the sequence of the key's last write. */
  getRow(key: RecordKey): Promise<StoredRow | undefined>;
  /**
   * Reads a consistent snapshot of several records. A store implements this if an update without writes
   * would cost more, for example by taking a lock.
   */
  getTogether?(keys: readonly RecordKey[]): Promise<readonly (Uint8Array | undefined)[]> | undefined;
  /**
   * Like `get`, but may return a cached record. `isEnough` decides whether that is fresh enough, from how far this
   * store had merged each store's writes when the record was cached. Without it, any cached record will do. It returns
   * synchronously if it need not wait, because most reads come this way and a promise would cost time in every caller.
   * It never throws: a failure is a rejected promise.
   */
  getRecent(key: RecordKey, isEnough?: (claims: VersionVector) => boolean): RecentRecord | Promise<RecentRecord>;
  /** Set if the store has a cache. Until it is called, a cache that other regions share is bypassed. */
  restrictCache?(mayStoreIn: MayStoreIn): void;
  /**
   * Reads `keys`, calls `decide` and writes, atomically. Durable when it resolves. Concurrent calls share a commit.
   * An update that only removes records, and may set metadata entries, also succeeds on a full disk, because it frees
   * space.
   * @throws StoreFullError, StoreFailedError, or any error that `decide` throws. Nothing was written then, unless
   * `isDoubtful`.
   */
  update<Result>(keys: readonly RecordKey[], decide: Decide<Result>): Promise<Result>;
  /**
   * Records with `from <= key < to`, in the order of their UTF-8 bytes or in reverse, from one consistent view. A store
   * may leave out rows for which `mayLeaveOut` is true, if that saves time. They count for `rowsMax`.
   */
  scan(from: RecordKey, to: RecordKey, limits: ScanLimits, mayLeaveOut?: MayLeaveOut): Promise<RowPage>;
  /** Rows above a sequence, in order, from one consistent view. Each key has one row, at its latest sequence. */
  changes(after: Sequence, limits: PageLimits): Promise<ChangesPage>;
  /**
   * Pages through the rows that are deleted or expired at `atMs`, as `collectableFromMs`
   * (`core/replication/stored-record`) defines it. They are ordered by their time of death and then by sequence, so
   * deleted rows come first. Pages are not one consistent view: a row that is written during the paging may be missed.
   * So may rows written by an earlier release, until the store has scanned all of its records. Every other row beyond
   * the cursor `after` is returned.
   */
  deadRows(atMs: number, after: DeadRowCursor | undefined, limits: PageLimits): Promise<DeadRowPage>;
  /**
   * Gives the store a new id before the next update. Sequences continue, and the store records that it has all writes
   * of its old id.
   */
  renewId(): Promise<void>;
  /**
   * Forgets all replication positions, so that other stores send their changes from the beginning. Durable when it
   * resolves.
   */
  forgetPositions(): Promise<void>;
  /**
   * Reads a named entry of the store's metadata: a small durable string, such as the layout under which the store was
   * bootstrapped.
   */
  metadataEntry(name: string): string | undefined;
  setMetadataEntry(name: string, text: string): Promise<void>;
  /**
   * Compare-and-set: sets the metadata entry only if its value is `expected` (`undefined`: it does not
   * exist). Resolves with whether it was set.
   */
  replaceMetadataEntry(name: string, expected: string | undefined, text: string): Promise<boolean>;
  /**
   * Locks out older releases: after this, only programs that speak this protocol version can open the store. Durable
   * when it resolves. Calling it again does nothing.
   */
  requireVersion(version: number): Promise<void>;
  /**
   * Erases every byte of removed records from the disk. Reads and updates continue meanwhile. Stores without files of
   * their own omit it.
   * @throws StoreFailedError
   */
  eraseRemoved?(): Promise<void>;
  /**
   * The names of older copies of the data in the store's directory. `eraseRemoved` leaves them alone,
   * because they may hold data that exists nowhere else.
   */
  olderCopies?(): Promise<readonly string[]>;
  /**
   * Whether even the smallest write would have to free space first. It is cheap, and never throws. A
   * store that cannot determine this omits it.
   */
  isShortOfSpace?(): boolean;
  metrics(): Promise<StoreMetrics>;
  /** Called after each commit that wrote records, in order, when all of it is durable and visible. */
  onCommit(listener: (commit: StoreCommit) => void): void;
  /**
   * Called with the rows that a commit has written or removed, in the event loop turn in which they became visible.
   * A shared store omits it, because it does not know which rows other nodes have replaced.
   */
  onRowChanges?(listener: (changes: readonly RowChange[]) => void): void;
  /** Finishes the calls that are running, then closes. Later calls fail with StoreFailedError. */
  close(): Promise<void>;
}

/** Whether the residency of the key's namespace allows this region. */
export type MayStoreIn = (key: RecordKey, region: string) => boolean;
