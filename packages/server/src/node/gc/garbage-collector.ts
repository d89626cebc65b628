// Removes *dead* rows, those that are deleted or expired, from this node's store.
//
// A periodic *pass* reads the dead rows in *pages*: first the deleted rows, then the expired ones. A row is removed
// once all of the following hold, and never by age alone. Until then it is *waiting*.
// - Its namespace's retention period, `keepDeletedSeconds`, is over (`RowRetention`).
// - Any backup that needs the row has copied it (`mayRemoveUpTo`).
// - Every replica has reported that it has merged all writes of the record (`replication/gc.ts`).
// - If the record has expired, every replica has promised not to extend its TTL (`replication/expiry-promise.ts`).
// For Paxos registers, `RegisterGc` replaces the last two conditions by asking all replicas to agree.
//
// Some waits are long, such as for the retention period or for a store that is down. Later passes skip a page whose
// rows all have a long wait ahead (`WaitingPages`).

import type { Sequence, StoreName } from '@meridian/core/base/ids';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { descends, sameVector, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeVector, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type {
  DeadRowCursor,
  DeadRowPage,
  RecordWrite,
  StoredRow,
  UpdateDecision,
  UpdateView,
} from '../../ports/store.ts';
import type { LinkOwner } from '../replication/link-owner.ts';
import { Job, type PassResult } from '../runtime/job.ts';
import { WRITES_PENDING_MAX } from '../runtime/limits.ts';
import { pauseForElapsedTime } from '../runtime/timing.ts';
import type { RemovalMetrics } from '../service/status.ts';
import type { Clocks, ClusterView, NodeContext } from '../store/context.ts';
import { summarizeRemovedRows } from '../store/metadata/removed-summaries.ts';
import type { ClaimReports } from './claim-reports.ts';
import { classifyDeadRows, type RemovableRow, type WaitingRow } from './dead-rows.ts';
import type { ExpiryPromises } from './expiry-promises.ts';
import { findRemovableOverdueRows } from './overdue-rows.ts';
import type { RegisterGc } from './register-gc.ts';
import type { RemovedKeys } from './removed-keys.ts';
import type { RemainingRetention, RowRetention } from './row-retention.ts';
import { WaitingPages } from './waiting-pages.ts';
import { WaitingRowCounts } from './waiting-rows.ts';
import type { WriteThrottle } from './write-throttle.ts';

type Dependencies = ClusterView &
  Clocks &
  Pick<NodeContext, 'appliedSequences' | 'calls' | 'localStore' | 'log' | 'status' | 'storeChunks'>;

/**
 * The maximum pause between two garbage collection passes. After a slow pass that removed little, the pause is
 * extended, up to this limit, so that such passes use only the fraction `PASS_SHARE` of the time.
 */
const REMOVE_EVERY_MS_MAX = 50_000;
const PASS_SHARE = 0.1;
/** A skipped page is scanned again after this time, in case a row has arrived in its range since. */
const RESCAN_AFTER_MS = 600_000;
const PAGE = { rowsMax: 256, bytesMax: 4 * 1024 * 1024 };
/**
 * Page size bounds for a pass that has fallen behind. That pass does not pause, and removes faster than clients write:
 * if the store wrote 3,000 rows during one page, the next page has 6,000. Removals share a queue with writes, so the
 * larger pages slow the writers down.
 */
const ROWS_WHEN_BEHIND = { min: 1_024, max: 2 * WRITES_PENDING_MAX };
/** The maximum number of rows removed per store update. */
const REMOVAL_BATCH_ROWS = 1_024;
/** A pass has fallen behind if it is still finding rows to remove after this long. */
const BEHIND_MS = 2_000;
/** The number of rows to which a page is enlarged if it contains Paxos registers. See `#readPage`. */
const REGISTERS_AT_ONCE = 4_096;
/**
 * The estimated CPU time per row, which determines the pause after a page. Most of a page's elapsed time is spent
 * waiting for requests and for other stores. Counting that time too would slow the pass down as the backlog grows.
 */
const WORK_MS = { record: 0.01, register: 0.1 };
/** The name of the task of removing records. If several nodes share the store, `LinkOwner` picks one to do it. */
const REMOVAL_TASK = 'removal';

/** The counters of one garbage collection pass. */
interface Pass {
  readonly startedAtMs: number;
  /** The rows that cannot be removed yet, for the metrics. */
  readonly waiting: WaitingRowCounts;
  /** The number of rows that were removed, plus the registers that will be removable within seconds. */
  usefulRows: number;
  /** The number of rows that were read but not removed, and that the next pass must read again. */
  rowsToReread: number;
  /** The number of registers that were due for removal, but whose removal failed. */
  failedRemovals: number;
}

interface Collaborators {
  /** Slows the creation of strong keys while their removal cannot keep up. */
  readonly throttle: WriteThrottle;
  /** The other stores' reports of which writes they have merged. */
  readonly reports: ClaimReports;
  /** This store's promise not to extend the TTLs of expired records. */
  readonly promises: ExpiryPromises;
  /** Remembers the recently removed keys, for the change feed. */
  readonly removedKeys: RemovedKeys;
  readonly retention: RowRetention;
  readonly registerGc: RegisterGc;
  readonly linkOwner: LinkOwner;
  /**
   * The highest sequence that may be removed. Later rows have not been copied to a backup yet, and the backup needs
   * their tombstones.
   */
  readonly mayRemoveUpTo: () => Sequence;
  /** Called after each pass with the writes of lost disks that keep rows from being removed. */
  readonly onUnclaimedWrites: (writes: VersionVector) => void;
  readonly everyMs: number;
}

/**
 * Runs the passes, with pauses for client requests. It removes nothing while this store is being bootstrapped or the
 * layout is changing. If several nodes share a store, only one of them removes rows.
 */
export class GarbageCollector {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  readonly #skippedDeletedPages = new WaitingPages();
  readonly #skippedExpiredPages = new WaitingPages();
  #waiting = new WaitingRowCounts();
  #removedCount = 0;
  /** The start time of the last pass that completed its work. Everything that was due before then has been handled. */
  #doneUpToMs: number;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#doneUpToMs = context.clock.monotonicMs();
    this.job = new Job(context, {
      name: 'removal',
      everyMs: () => collaborators.everyMs,
      retryMs: { min: collaborators.everyMs, max: 2 * collaborators.everyMs },
      pass: () => this.#runPassAndChoosePause(),
      backlog: () => this.#waiting.keys,
    });
  }

  metrics(): RemovalMetrics {
    const { clock, clusterClock } = this.#context;
    const { keys, bytes } = this.#waiting;
    return {
      removed: this.#removedCount,
      lagMs: Math.max(0, clock.monotonicMs() - this.#doneUpToMs - this.#collaborators.everyMs),
      waitingKeys: keys,
      waitingBytes: bytes,
      waitingFor: this.#waiting.byStore(Math.floor(clusterClock.wallMs())),
    };
  }

  async #runPassAndChoosePause(): Promise<PassResult> {
    const { clock } = this.#context;
    const pass = {
      startedAtMs: clock.monotonicMs(),
      waiting: new WaitingRowCounts(),
      usefulRows: 0,
      rowsToReread: 0,
      failedRemovals: 0,
    };
    let pauseMs: number | undefined;
    try {
      await this.#runPass(pass);
      const isUnfinished = this.#doneUpToMs < pass.startedAtMs;
      if (!isWorthwhile(pass)) return { isUnfinished, pace: { share: PASS_SHARE, pauseMsMax: REMOVE_EVERY_MS_MAX } };
      pauseMs = Math.max(0, this.#collaborators.everyMs - (clock.monotonicMs() - pass.startedAtMs));
      return { isUnfinished, pauseMs };
    } finally {
      // Writers are throttled only while passes run back to back.
      if (pauseMs !== 0) this.#collaborators.throttle.endLocalThrottling();
    }
  }

  #mayRemove(): boolean {
    const { status, catalog } = this.#context;
    // Remove nothing while the layout changes: a store that is copying its new keys may not have read their tombstones
    // yet.
    if (this.job.isStopped || catalog.layout.isChanging) return false;
    // `mayVote` means that the store can be relied on to be complete: it is bootstrapped, verified and not fenced.
    return status.mayVote;
  }

  async #runPass(pass: Pass): Promise<void> {
    const isAssignedHere = this.#collaborators.linkOwner.isTaskAssignedHere(REMOVAL_TASK);
    if (isAssignedHere && this.#mayRemove()) {
      // Rows have no arrival time, so their age is estimated from these samples of the store's sequence.
      this.#collaborators.retention.sampleSequence();
      // Deleted rows count as dead since time 0, so they come before all expired rows. The scan of expired rows
      // therefore starts at the last page of deleted rows.
      const lastDeletedPageStart = await this.#scanSection(this.#skippedDeletedPages, 0, undefined, pass);
      // Rows that had expired by `expiryCutoffMs` may be removed. It is 0 while the cluster time is unknown.
      const { expiryCutoffMs } = this.#collaborators.promises;
      if (expiryCutoffMs > 0)
        await this.#scanSection(this.#skippedExpiredPages, expiryCutoffMs, lastDeletedPageStart, pass);
    } else if (isAssignedHere && (await this.#hasDeadRows())) return; // Removal is blocked, so let the lag grow.
    this.#waiting = pass.waiting;
    this.#collaborators.onUnclaimedWrites(pass.waiting.unclaimedWrites);
    // The lag grows only if most removals failed. A few always fail, because clients write the keys again.
    if (pass.failedRemovals <= pass.usefulRows) this.#doneUpToMs = pass.startedAtMs;
  }

  async #hasDeadRows(): Promise<boolean> {
    const { store, clusterClock } = this.#context;
    const { rows } = await store.deadRows(Math.floor(clusterClock.wallMs()), undefined, PAGE);
    // Rows of the catalog, such as namespace definitions, are never removed, so they do not count.
    return rows.some(({ key }) => !isInCatalog(key));
  }

  /** Whether `store` is another store that is down, and that removal must wait for because it is not retired. */
  #isDown(store: StoreName): boolean {
    const { peers, catalog, self } = this.#context;
    return store !== self.store && !catalog.layout.isRetiredAndAway(store) && !peers.isStoreLive(store);
  }

  /**
   * Scans one kind of row, and removes the eligible rows. If `atMs` is 0, scans the deleted rows, otherwise
   * the rows that had expired by `atMs`. Returns the start position of the last page.
   */
  async #scanSection(
    skippedPages: WaitingPages,
    atMs: number,
    from: DeadRowCursor | undefined,
    pass: Pass,
  ): Promise<DeadRowCursor | undefined> {
    const { clock, store } = this.#context;
    skippedPages.beginPass();
    let [position, rowsMax] = [from, PAGE.rowsMax];
    while (this.#mayRemove()) {
      const [startedAtMs, sequenceBefore, usefulBefore] = [clock.monotonicMs(), store.sequence, pass.usefulRows];
      position = skippedPages.skip(position, pass.waiting);
      const page = skippedPages.trim(await this.#readPage(atMs, position, rowsMax));
      // When scanning expired rows, leave out the deleted rows (dead since time 0), which this pass has already
      // handled.
      const rows = atMs === 0 ? page.rows : page.rows.filter(({ record }) => collectableFromMs(record) !== 0);
      const { waiting, mayBeDue: needsRescan } = await this.#removePage(rows, atMs, pass);
      pass.waiting.addCounts(waiting);
      if (page.next === undefined) break;
      // A range whose rows were just removed is not skipped, because a bootstrap may copy them back.
      const hasRemoved = pass.usefulRows > usefulBefore;
      if (needsRescan && !hasRemoved)
        skippedPages.add({ after: position, next: page.next, rows: waiting, needsRescan });
      position = page.next;
      const isBehind = clock.monotonicMs() - pass.startedAtMs > BEHIND_MS && hasRemoved;
      const { min, max } = ROWS_WHEN_BEHIND;
      rowsMax = isBehind ? Math.min(Math.max(min, 2 * (store.sequence - sequenceBefore)), max) : PAGE.rowsMax;
      if (isBehind) continue;
      const workMs =
        rows.length * (rows.some(({ record }) => isRegisterBytes(record)) ? WORK_MS.register : WORK_MS.record);
      await pauseForElapsedTime(clock, Math.max(startedAtMs, clock.monotonicMs() - workMs));
    }
    return position;
  }

  /**
   * Removes the eligible rows of a page, and counts the waiting ones. If these all have a long wait ahead, it also
   * returns the function `mayBeDue`. Later passes skip the page until that function returns true.
   */
  async #removePage(
    rows: readonly StoredRow[],
    atMs: number,
    pass: Pass,
  ): Promise<{ readonly waiting: WaitingRowCounts; readonly mayBeDue?: () => boolean }> {
    const { retention, promises } = this.#collaborators;
    const upTo = this.#collaborators.mayRemoveUpTo();
    // `retained` rows are still within their retention period, and `old` rows are past it.
    const byAge = Map.groupBy(rows, (row) => retention.isRetained(row));
    const [retained, old] = [byAge.get(true) ?? [], byAge.get(false) ?? []];
    const backedUp = old.filter(({ sequence }) => sequence <= upTo);
    // This store's promise covers the records that had expired by `promisedPastMs`. If one has expired later, raise the
    // promise. The other replicas then raise theirs to match, and a later pass removes the record.
    const { promisedPastMs } = promises;
    if (backedUp.some(({ record }) => !isRegisterBytes(record) && (collectableFromMs(record) ?? 0) > promisedPastMs))
      await promises.raiseTo(atMs);
    const { left: blockedRows, isDone } = await this.#removeEligible(backedUp, atMs, pass);
    const notBackedUp = old.filter(({ sequence }) => sequence > upTo);
    const waiting = new WaitingRowCounts();
    waiting.add([...retained, ...notBackedUp].map((row) => ({ ...row, blockingStores: [] })));
    waiting.add(blockedRows);
    // `blockedRows` wait for other replicas. That takes long if a replica is down, or if this store may have missed
    // writes of a lost disk that the row depends on.
    const isStuck = blockedRows.every(
      (row) => row.unclaimedWrites?.size || row.blockingStores.some((name) => this.#isDown(name)),
    );
    if (!isDone || !isStuck) {
      pass.rowsToReread += blockedRows.length;
      return { waiting };
    }
    const downStores = [...new Set(blockedRows.flatMap(({ blockingStores }) => blockingStores))].filter((name) =>
      this.#isDown(name),
    );
    const firstNotBackedUp = notBackedUp.reduce(
      (first, { sequence }) => Math.min(first, sequence),
      Number.POSITIVE_INFINITY,
    );
    return {
      waiting,
      mayBeDue: this.#createRescanTest(
        retention.remainingRetention(retained),
        downStores,
        firstNotBackedUp,
        waiting.unclaimedWrites,
      ),
    };
  }

  /**
   * Returns a test of whether a skipped page must be scanned again. It becomes true when the catalog changes, or when a
   * wait may be over: a retention period has ended, a store is back, a claim or the backup has advanced. It also
   * becomes true after `RESCAN_AFTER_MS`, or after `retained.slackMs` (how long the rows may outstay their retention) if that is
   * longer.
   * This is a separate method, so that the returned closure does not keep the page's rows in memory.
   */
  #createRescanTest(
    retained: RemainingRetention,
    downStores: readonly StoreName[],
    firstNotBackedUp: number,
    unclaimedWrites: VersionVector,
  ): () => boolean {
    const { appliedSequences, catalog, clock } = this.#context;
    const { fingerprint } = catalog;
    const rescanAtMs = clock.monotonicMs() + Math.max(RESCAN_AFTER_MS, retained.slackMs);
    return () =>
      clock.monotonicMs() >= rescanAtMs ||
      catalog.fingerprint !== fingerprint ||
      retained.isOver() ||
      [...unclaimedWrites].some(([id, sequence]) => appliedSequences.appliedSequenceOf(id) >= sequence) ||
      downStores.some((store) => !this.#isDown(store)) ||
      firstNotBackedUp <= this.#collaborators.mayRemoveUpTo();
  }

  /**
   * Reads the next page of dead rows. Removing registers costs one round trip to all replicas per page, so a page with
   * registers is enlarged. Registers within their retention period are no reason to do so: they cannot be removed yet,
   * and the last page of a scan should stay small, because no pass skips it.
   */
  async #readPage(atMs: number, position: DeadRowCursor | undefined, rowsMax: number): Promise<DeadRowPage> {
    const { store } = this.#context;
    const rows: StoredRow[] = [];
    let bytes = 0;
    let next = position;
    let rowsWanted = rowsMax > PAGE.rowsMax ? rowsMax : 0;
    do {
      const page = await store.deadRows(atMs, next, { ...PAGE, rowsMax: Math.max(rowsMax, rowsWanted - rows.length) });
      rows.push(...page.rows);
      for (const { record } of page.rows) bytes += record.length;
      next = page.next;
      if (page.rows.some((row) => isRegisterBytes(row.record) && !this.#collaborators.retention.isRetained(row)))
        rowsWanted = Math.max(rowsWanted, REGISTERS_AT_ONCE);
    } while (next !== undefined && rows.length < rowsWanted && bytes < PAGE.bytesMax);
    return { rows, next };
  }

  /**
   * Removes the rows that no replica blocks. Returns the others in `left`. `isDone` is false if a record that seemed
   * removable was kept after all.
   */
  async #removeEligible(
    rows: readonly StoredRow[],
    atMs: number,
    pass: Pass,
  ): Promise<{ readonly left: readonly WaitingRow[]; readonly isDone: boolean }> {
    const registers = rows.filter(({ record }) => isRegisterBytes(record));
    const registerOutcome = await this.#collaborators.registerGc.removeEligible(registers, () => this.#mayRemove());
    this.#removedCount += registerOutcome.removed;
    pass.failedRemovals += registerOutcome.failed;
    const classified = classifyDeadRows(this.#context, this.#collaborators.reports, rows);
    // For expired rows that have waited too long, ask the other replicas directly whether removal is safe.
    const confirmed = await findRemovableOverdueRows(
      this.#context,
      this.#collaborators.reports,
      classified.waiting,
      atMs,
    );
    const removable = [...classified.removable, ...confirmed];
    const confirmedKeys = new Set(confirmed.map(({ key }) => key));
    const left = [...classified.waiting.filter(({ key }) => !confirmedKeys.has(key)), ...registerOutcome.left];
    pass.usefulRows += registerOutcome.removed + registerOutcome.onTheirWay + removable.length;
    const removals: Promise<boolean>[] = [];
    for (let at = 0; at < removable.length; at += REMOVAL_BATCH_ROWS)
      removals.push(this.#removeRecords(removable.slice(at, at + REMOVAL_BATCH_ROWS), atMs));
    return { left, isDone: (await Promise.all(removals)).every(Boolean) };
  }

  /**
   * Removes records in one transaction. Returns false if some were kept, for example because they had changed
   * meanwhile.
   */
  async #removeRecords(removable: readonly RemovableRow[], atMs: number): Promise<boolean> {
    const keys = removable.map(({ key }) => key);
    const removed = await this.#context.store.update(keys, (view) => this.#decideRemovals(view, removable, atMs));
    this.#removedCount += removed.length;
    // `storeChunks` keeps the digests and sizes of key ranges, for anti-entropy and quotas.
    this.#context.storeChunks.onRemoved(removed.map(({ key }) => key));
    this.#collaborators.removedKeys.add(
      removed.map(({ key, sequence, vector }) => ({
        key,
        sequence,
        record: encodeRecord({ vector, siblings: [], ledger: [] }),
      })),
    );
    return removed.length === removable.length;
  }

  /**
   * Decides inside the transaction which records to delete. It checks each again, because it may have changed since the
   * scan read it.
   */
  #decideRemovals(
    view: UpdateView,
    rows: readonly RemovableRow[],
    atMs: number,
  ): UpdateDecision<readonly RemovableRow[]> {
    const { claims, store } = view;
    if (store !== this.#context.store.id || !this.#mayRemove()) return { writes: [], result: [] };
    const removed = rows.filter(({ vector }, at) => {
      const bytes = view.record(at);
      if (bytes === undefined || (collectableFromMs(bytes) ?? Number.POSITIVE_INFINITY) > atMs) return false;
      return sameVector(decodeVector(bytes), vector) && descends(claims, vector);
    });
    const writes = removed.map(({ key }): RecordWrite => ({ key, record: null }));
    const summary = summarizeRemovedRows(
      removed.map((row) => ({ ...row, expiredAtMs: collectableFromMs(row.record) })),
      this.#context.catalog,
    );
    // Update the metadata entries that summarize, per namespace, which records this store has removed.
    const metadataEntries = this.#context.localStore.removedSummaries.entriesAfterRemoval(
      view,
      summary,
      this.#context.clusterClock.wallMs(),
    );
    return { writes, metadataEntries, result: removed };
  }
}

/** Whether the pass achieved enough, compared with the rows that it read in vain, to keep the normal interval. */
function isWorthwhile({ usefulRows, rowsToReread }: Pass): boolean {
  return usefulRows >= rowsToReread / 4;
}
