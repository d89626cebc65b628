import { NO_SEQUENCE, type Sequence } from '@meridian/core/base/ids';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import {
  type CommitNotice,
  type DatabaseWarning,
  type HistoryCheck,
  type PageLimits,
  type SharedStoreAccess,
  type StoreCommit,
  type StoredRow,
  StoreFailedError,
  type Timeline,
  type TransactionRef,
  type UnusedTimeline,
} from '../../ports/store.ts';
import type { CommitChanges } from '../commit-batch.ts';
import { CaughtUpTime } from './caught-up-time.ts';
import { KnownState } from './known-state.ts';
import { OrderedCommits } from './ordered-commits.ts';
import { LOST_TRANSACTIONS_MESSAGE } from './read-batches.ts';
import { hasMismatch } from './records-marker.ts';
import type { SharedDatabase, SharedRows, SharedState, StateReadResult } from './shared-database.ts';

/** How often the database is polled for other nodes' commits, in case those nodes do not report them. */
const POLL_MS = 500;
/**
 * A store that is unused for this long goes idle: it stops polling the database, because some
 * databases scale to zero after five minutes without queries. Other nodes report their commits, and
 * any commits that the database has lost are detected at its next use.
 */
const IDLE_AFTER_MS = 60_000;
/** After this time, an idle store resumes polling for a while, partly to remove expired rows. */
export const IDLE_MS_MAX = 3_600_000;
/** Other nodes report the store's sequence in their pings. The store goes idle only with a report this recent. */
const REPORT_AGE_MS_MAX = 5_000;
/**
 * How long a missing commit is awaited before it is read from the database. Usually its node just has not reported it
 * yet.
 */
const GAP_MS = 5;
/**
 * The database normally responds in milliseconds. After this many polls without a response (a second or more), it counts as
 * unavailable. Polls are counted instead of time, because the response may be waiting while this process is paused.
 */
const SILENT_POLLS = 3;
/** The time that another node needs to detect lost commits with its next poll, and to give the store a new id. */
const LOSS_DETECTION_MS = 2 * POLL_MS;
const LOSS_CHECK_EVERY_MS = 50;
/** A read is repeated if the store's id changes meanwhile. That takes a failover, so a few attempts are enough. */
const READ_ATTEMPTS = 3;
/** How much of the write-order index is read at a time to get other nodes' commits. */
const INDEX_PAGE: PageLimits = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };
/** A commit is reported to the store's other nodes with its rows only up to these limits. */
const NOTICE_ROWS_MAX = 512;
const NOTICE_BYTES_MAX = 512 * 1024;

/**
 * This node's view of a store that several nodes share in one database (docs/internals/storage.md). It has two
 * jobs. `SharedStoreAccess` documents most of the public members.
 *
 * It *delivers* the commits of all nodes to this node's listeners, ordered by *sequence*, the store's write number.
 * Each node reports its commits to the others in *notices*. Commits whose notices are missing are read from the
 * database's *index*, which lists the rows by sequence.
 *
 * It also detects lost commits, after a restore or a failover to a lagging standby. Each transaction has a number
 * (`version`) and a unique name. If this node knows of transaction 8, but the database ends at 7 or has another name
 * for 8, the store is *regressed*: it accepts no writes until a node gives it a new id. Each loss and each new id
 * raises `knownState.epoch`, so that a response to an earlier request is not mistaken for a further loss.
 */
export class SharedView implements SharedStoreAccess {
  readonly #database: SharedDatabase;
  readonly #clock: Clock;
  readonly #onError: (error: unknown) => void;
  readonly #commits: OrderedCommits;
  /** Registered by `onCommit`. They get the commits of all nodes, in order. */
  readonly #commitListeners: ((commit: StoreCommit) => void)[] = [];
  /** Registered by `onChange`. They get a notice for each of this node's own commits, to send to the other nodes. */
  readonly #changeListeners: ((notice: CommitNotice) => void)[] = [];
  /**
   * The store's state and latest transaction as this node knows them. Its `adoptOrDetectLoss` takes a state that was
   * read from the database, and returns false if that state shows lost commits.
   */
  readonly knownState: KnownState;
  /** Tracks the time as of which this node has delivered every commit of the store. */
  readonly #caughtUp: CaughtUpTime;
  /** The transaction that was the database's latest when this node's running transaction got the lock. */
  #precedingTransaction: TransactionRef;
  #fetchLatestFromOtherNodes: () => Promise<readonly (TransactionRef | undefined)[]> = () => Promise.resolve([]);
  /** Whether a request for the database's state is still unanswered, and how many polls have started since it was sent. */
  #isAwaitingState = false;
  #silentPolls = 0;
  #usedAtMs: number;
  /** The monotonic time as of which the cached metadata entries are current. */
  metadataAsOfMs = Number.NEGATIVE_INFINITY;
  /** When the machine last woke from a possible suspension. Anything read before then may be arbitrarily stale. */
  wokeAtMs = Number.NEGATIVE_INFINITY;
  /** At `atMs`, none of the store's other nodes had seen a sequence higher than `sequence`. */
  #reportOfOthers = { sequence: NO_SEQUENCE, atMs: Number.NEGATIVE_INFINITY };
  /** Whether deleted or expired rows are waiting to be removed. */
  hasDeadRows = false;
  #runningMetadataRead: { readonly askedAtMs: number; readonly done: Promise<void> } | undefined;
  #runningRefresh: Promise<void> | undefined;
  #queuedRefresh: Promise<void> | undefined;
  #cancelPoll: CancelTimer = () => {};
  #cancelGapTimer: CancelTimer | undefined;
  #isClosed = false;

  constructor(database: SharedDatabase, clock: Clock, onError: (error: unknown) => void = () => undefined) {
    this.#database = database;
    this.#clock = clock;
    this.#onError = onError;
    this.#usedAtMs = clock.monotonicMs();
    this.#caughtUp = new CaughtUpTime(clock.monotonicMs());
    this.knownState = new KnownState({
      state: database.state,
      onNewId: (renewedAt) => this.#onNewId(renewedAt),
      onLostCommits: () => this.#onLostCommits(),
      callSafely: (act) => this.#callSafely(act),
    });
    this.#precedingTransaction = this.knownState.latestTransaction;
    this.#commits = new OrderedCommits(
      database.state.sequence,
      (commit) => this.#deliver(commit),
      () => this.#onGap(),
    );
    this.#poll();
  }

  /**
   * The transaction to report to other nodes. While the store is regressed, this is the lost transaction, so that they
   * detect the loss too. Otherwise it equals `knownState.latestTransaction`.
   */
  get latestTransaction(): TransactionRef {
    return this.knownState.transactionToReport;
  }

  /** The period of the database's current primary. Each promotion of a standby starts a new timeline. */
  get timeline(): Timeline | undefined {
    return this.#database.timeline;
  }

  followTimeline(timeline: Timeline): void {
    this.#database.followTimeline(timeline);
  }

  clearRowCache(): void {
    this.#database.clearRowCache?.();
  }

  /**
   * Set if this node could return to the previous primary: the promoted standby is gone, and no known commit would be
   * lost.
   */
  get unusedTimeline(): UnusedTimeline | undefined {
    return this.#database.unusedTimeline;
  }

  get warnings(): readonly DatabaseWarning[] {
    return this.#database.warnings;
  }

  /** A message for operators, if the database responds but must not be used. */
  get rejection(): string | undefined {
    return this.#database.rejection ?? this.knownState.rejectionMessage;
  }

  /** A message for operators, if another server is a primary too, with a different history of the store. */
  get otherPrimary(): string | undefined {
    return this.#database.otherPrimary;
  }

  get hasMismatch(): boolean {
    return hasMismatch(this.knownState.state);
  }

  get isResponding(): boolean {
    return this.#silentPolls < SILENT_POLLS;
  }

  get caughtUpAsOfMs(): number {
    return this.#caughtUp.asOfMs(this.#commits.deliveredTo);
  }

  onWake(): void {
    this.wokeAtMs = this.#clock.monotonicMs();
  }

  recordOthersSequence(sequence: Sequence, atMs: number): void {
    this.#reportOfOthers = { sequence, atMs };
    this.#caughtUp.recordReport(sequence, atMs, this.#commits.deliveredTo);
  }

  /**
   * Registers the function by which `checkForLossWithOtherNodes` asks the other nodes for their latest transactions.
   */
  onReconnected(ask: () => Promise<readonly (TransactionRef | undefined)[]>): void {
    this.#fetchLatestFromOtherNodes = ask;
  }

  onCommit(listener: (commit: StoreCommit) => void): void {
    this.#commitListeners.push(listener);
  }

  onChange(listener: (notice: CommitNotice) => void): void {
    this.#changeListeners.push(listener);
  }

  /** `listener` is called when the store becomes regressed, with the sequence that it had reached before the loss. */
  onRegressed(listener: (seen: Sequence) => void): void {
    this.knownState.onRegressed(listener);
  }

  onHistoryChanged(check: HistoryCheck): void {
    this.knownState.history.check = check;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelPoll();
    this.#cancelGapTimer?.();
  }

  /** Keeps the store from going idle. */
  markUsed(): void {
    this.#usedAtMs = this.#clock.monotonicMs();
  }

  /** Whether the store is idle, so that the database is not polled. */
  isIdle(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#usedAtMs >= IDLE_MS_MAX) this.markUsed();
    const isNeeded = nowMs - this.#usedAtMs < IDLE_AFTER_MS || this.#isAwaitingState || this.hasDeadRows;
    const { sequence, atMs } = this.#reportOfOthers;
    return !isNeeded && sequence <= this.#commits.deliveredTo && nowMs - atMs < REPORT_AGE_MS_MAX;
  }

  /** Runs a database request that counts as use of the store. */
  runAndMarkUsed<Result>(ask: () => Promise<Result>): Promise<Result> {
    this.markUsed();
    return this.runIfOpen(ask);
  }

  runIfOpen<Result>(ask: () => Promise<Result>): Promise<Result> {
    if (this.#isClosed)
      return Promise.reject(
        new StoreFailedError('the store is closed, because the node is stopping; retry at another node'),
      );
    return ask();
  }

  /** Checks the state that a transaction found after locking the store. Returns whether records may be written. */
  checkLockedState(found: StateReadResult): boolean {
    this.#precedingTransaction = found;
    this.knownState.adoptOrDetectLoss(found, this.knownState.epoch);
    return !this.knownState.isRegressed && !this.knownState.history.isPending;
  }

  /** Called when a transaction of this node is durable. Delivers its commit, and emits a notice for the other nodes. */
  onTransactionDurable(stateAfter: SharedState, changes: CommitChanges | undefined): void {
    this.knownState.update(stateAfter);
    if (!changes) return;
    const { before, rows } = changes;
    const { id: store, sequence: upTo } = changes.after;
    // `listsAllRows`: no key has changed that is missing from `rows`.
    if (upTo > before.sequence) this.#commits.add({ from: before.sequence, upTo, rows, listsAllRows: true });
    // Whether anything but rows has changed: the store's id, replication positions or metadata entries (`notes`).
    const changesState =
      before.id !== store || before.positions !== changes.after.positions || before.notes !== changes.after.notes;
    // `before` names the preceding transaction, so that a receiver can check that this one continues its history.
    const transaction = {
      version: stateAfter.version,
      name: stateAfter.transaction,
      before: this.#precedingTransaction.transaction,
    };
    const rowsToSend = fitsInNotice(rows) ? rows : undefined;
    const notice = { store, from: before.sequence, upTo, rows: rowsToSend, changesState, transaction };
    for (const listener of this.#changeListeners) this.#callSafely(() => listener(notice));
  }

  /**
   * Called after a reconnect. Asks the store's other nodes for their latest transactions, and checks that the database
   * has each of them. This node's latest is checked too: a later transaction does not prove that an earlier one still
   * exists. Reports under another store id are ignored, because the database shows the current id.
   */
  async checkForLossWithOtherNodes(): Promise<void> {
    const { epoch, latestTransaction } = this.knownState;
    const beganAtMs = this.#clock.monotonicMs();
    const responses = await this.#fetchLatestFromOtherNodes();
    const reported = responses.filter((ref): ref is TransactionRef => ref?.id === latestTransaction.id);
    for (const ref of reported.length > 0 ? [latestTransaction, ...reported] : []) {
      try {
        this.knownState.adoptOrDetectLoss(await this.#database.readState(ref), epoch);
      } catch {
        // The check failed. Remember the transaction, so that the next database request checks for it.
        if (ref.id === this.knownState.latestTransaction.id) this.knownState.recordTransaction(ref);
      }
    }
    // `undefined` stands for a node that did not respond.
    if (responses.includes(undefined)) await this.#awaitLossDetectionByOthers(epoch, beganAtMs + LOSS_DETECTION_MS);
  }

  /**
   * Gives unreachable nodes time to detect a loss. Such a node may still reach the database. If its
   * commits are lost, it gives the store a new id by itself.
   */
  async #awaitLossDetectionByOthers(epoch: number, untilMs: number): Promise<void> {
    const isSettled = (): boolean => this.knownState.isRegressed || this.knownState.epoch !== epoch || this.#isClosed;
    while (!isSettled() && this.#clock.monotonicMs() < untilMs) {
      this.#refreshInBackground();
      await new Promise<void>((resolve) => this.#clock.timer(LOSS_CHECK_EVERY_MS, resolve));
    }
  }

  /**
   * The database will reuse the sequences of the lost commits. So a sequence that was reported earlier is no longer a
   * goal to catch up to, and all rows are delivered again, from the start of the index.
   */
  #onLostCommits(): void {
    this.#caughtUp.dropAwaitedReport();
    this.#commits.reset();
  }

  /**
   * The store got its new id at the sequence `renewedAt`. If this node has delivered commits beyond that sequence, the
   * database has lost them, as in `#onLostCommits`.
   */
  #onNewId(renewedAt: Sequence): void {
    this.#caughtUp.dropAwaitedReport();
    if (renewedAt < this.#commits.deliveredTo) this.#commits.reset();
  }

  /**
   * Whether a read's result has the store id and the latest transaction that this node knew of. If not, starts a
   * refresh.
   */
  isRecent(view: SharedRows): boolean {
    const isRecent = this.knownState.acceptIfUpToDate(view);
    if (!isRecent) this.#refreshInBackground();
    return isRecent;
  }

  /** Runs `read`, and returns its result only if the database has lost no commits and the store has kept its id. */
  async readAndCheckForLoss<Page>(read: () => Promise<Page>): Promise<Page> {
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt++) {
      const { epoch, latestTransaction } = this.knownState;
      const page = await read();
      const isRecent = this.knownState.adoptOrDetectLoss(await this.#database.readState(latestTransaction), epoch);
      if (isRecent && epoch === this.knownState.epoch) return page;
      if (this.knownState.isRegressed) break;
      // Another node has given the store a new id in the meantime.
    }
    throw new StoreFailedError(LOST_TRANSACTIONS_MESSAGE);
  }

  #deliver(commit: StoreCommit): void {
    for (const listener of this.#commitListeners) this.#callSafely(() => listener(commit));
  }

  #callSafely(act: () => void): void {
    try {
      act();
    } catch (error) {
      this.#onError(error);
    }
  }

  /** Handles another node's notice. If the notice alone does not bring this node up to date, reads the database. */
  applyCommitNotice({ store, from, upTo, rows, changesState, transaction }: CommitNotice): void {
    if (this.#isClosed) return;
    this.markUsed();
    const { state, latestTransaction } = this.knownState;
    const isSameStoreId = store === state.id && store === latestTransaction.id;
    const versionsAhead = transaction.version - latestTransaction.version;
    const isNext = versionsAhead === 1 && transaction.before === latestTransaction.transaction;
    // Whether the notice contradicts the latest transaction known to this node. If so, the database has lost one of
    // the two transactions, and a refresh determines which.
    const isConflicting =
      (versionsAhead === 1 && !isNext) || (versionsAhead === 0 && transaction.name !== latestTransaction.transaction);
    if (!isSameStoreId || isConflicting || versionsAhead > 1 || changesState || !rows) this.#refreshInBackground();
    if (!isSameStoreId || isConflicting) return;
    if (isNext)
      this.knownState.recordTransaction({ id: store, version: transaction.version, transaction: transaction.name });
    if (!rows || upTo <= from) return;
    this.#commits.add({ from, upTo, rows, listsAllRows: true });
    // If only rows have changed, the known sequence can advance to the last delivered commit without a database read.
    if (!changesState) this.knownState.advanceTo(this.#commits.deliveredTo);
  }

  #onGap(): void {
    this.#cancelGapTimer ??= this.#clock.timer(GAP_MS, () => {
      this.#cancelGapTimer = undefined;
      if (this.#commits.hasGap || this.#commits.deliveredTo < this.knownState.state.sequence)
        this.#refreshInBackground();
    });
  }

  #poll(): void {
    this.#cancelPoll = this.#clock.timer(POLL_MS, () => {
      if (this.#isAwaitingState) this.#silentPolls += 1;
      if (!this.isIdle()) this.#refreshInBackground();
      this.#poll();
    });
  }

  #refreshInBackground(): void {
    if (this.#isClosed) return;
    // Errors are ignored: any caller that needs the database gets them too, and the next poll comes soon.
    this.refresh().catch(() => undefined);
  }

  /**
   * Reads the store's state and any missing commits. A refresh that is already running may miss the latest commits, so
   * callers that arrive during it share the next one.
   */
  refresh(): Promise<void> {
    if (this.#isClosed)
      return Promise.reject(
        new StoreFailedError('the store is closed, because the node is stopping; retry at another node'),
      );
    if (!this.#runningRefresh) {
      this.#runningRefresh = this.#readState().finally(() => {
        this.#runningRefresh = undefined;
      });
      return this.#runningRefresh;
    }
    this.#queuedRefresh ??= this.#runningRefresh
      .catch(() => undefined)
      .then(() => {
        this.#queuedRefresh = undefined;
        return this.refresh();
      });
    return this.#queuedRefresh;
  }

  /**
   * Rereads the metadata entries unless they are at most `ageMs` old. Does not wait for `refresh`, which
   * may have much of the index to read.
   */
  refreshMetadata(ageMs: number): Promise<void> | undefined {
    const askedAtMs = this.#clock.monotonicMs();
    if (this.#isFreshEnough(this.metadataAsOfMs, askedAtMs, ageMs)) return undefined;
    if (this.#runningMetadataRead && this.#isFreshEnough(this.#runningMetadataRead.askedAtMs, askedAtMs, ageMs))
      return this.#runningMetadataRead.done;
    const { epoch, latestTransaction } = this.knownState;
    const done = this.runAndMarkUsed(() => this.#database.readState(latestTransaction))
      .then((found) => {
        this.knownState.adoptOrDetectLoss(found, epoch);
        this.metadataAsOfMs = Math.max(this.metadataAsOfMs, askedAtMs);
      })
      .finally(() => {
        if (this.#runningMetadataRead?.done === done) this.#runningMetadataRead = undefined;
      });
    this.#runningMetadataRead = { askedAtMs, done };
    return done;
  }

  #isFreshEnough(atMs: number, nowMs: number, ageMs: number): boolean {
    return atMs > this.wokeAtMs && nowMs - atMs <= ageMs;
  }

  async #readState(): Promise<void> {
    const { epoch, latestTransaction } = this.knownState;
    const askedAtMs = this.#clock.monotonicMs();
    this.#isAwaitingState = true;
    const found = await this.#database.readState(latestTransaction);
    this.knownState.adoptOrDetectLoss(found, epoch);
    this.#isAwaitingState = false;
    this.#silentPolls = 0;
    this.metadataAsOfMs = Math.max(this.metadataAsOfMs, askedAtMs);
    this.#caughtUp.recordReport(found.sequence, askedAtMs, this.#commits.deliveredTo);
    if (this.#commits.deliveredTo < found.sequence) await this.#readCommits();
  }

  /** Reads the index to its end. Only the last page shows that nothing is missing. */
  async #readCommits(): Promise<void> {
    for (let isComplete = false; !isComplete && !this.#isClosed;) {
      const from = this.#commits.deliveredTo;
      const page = await this.#database.changes(from, INDEX_PAGE);
      const commit = { from, upTo: page.upTo, rows: page.rows, listsAllRows: page.isComplete };
      isComplete = this.#commits.addPage(commit) && page.isComplete;
    }
  }
}

function fitsInNotice(rows: readonly StoredRow[]): boolean {
  if (rows.length > NOTICE_ROWS_MAX) return false;
  let bytes = 0;
  for (const { record } of rows) bytes += record.length;
  return bytes <= NOTICE_BYTES_MAX;
}
