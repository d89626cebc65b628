import type { Sequence, StoreName } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { descends, sameVector } from '@meridian/core/record/causality/version-vector';
import { decodeVector, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { deadFromMs } from '@meridian/core/replication/stored-record';
import type { CancelTimer } from '../../ports/clock.ts';
import type { DeadPage, DeadPlace, RecordWrite, StoredRow, UpdateDecision, UpdateView } from '../../ports/store.ts';
import type { LinkOwner } from '../replication/link-owner.ts';
import { inBackground, restAfter } from '../runtime/timing.ts';
import type { GcHealth } from '../service/status.ts';
import type { NodeContext } from '../store/context.ts';
import { removedOf } from '../store/removed-notes.ts';
import type { ClaimReports } from './claim-reports.ts';
import { type RemovableRow, sortDeadRows, type WaitingRow } from './dead-rows.ts';
import type { ExpiryPromises } from './expiry-promises.ts';
import type { KeptRows } from './kept-rows.ts';
import { confirmOverdue } from './overdue-rows.ts';
import type { RegisterGc } from './register-gc.ts';
import type { RemovedKeys } from './removed-keys.ts';
import { WaitingRows } from './waiting-rows.ts';

type Dependencies = Pick<
  NodeContext,
  | 'calls'
  | 'catalog'
  | 'clock'
  | 'clusterClock'
  | 'coverage'
  | 'bootstrap'
  | 'localStore'
  | 'log'
  | 'peers'
  | 'self'
  | 'store'
  | 'storeChunks'
>;

/**
 * The longest pause between two passes of garbage collection. After a slow pass that removed little, the pause is made longer, up to this
 * limit, so that such passes take only the fraction `PASS_SHARE` of the time.
 */
const REMOVE_EVERY_MS_MAX = 50_000;
const PASS_SHARE = 0.1;
/**
 * Garbage collection skips rows whose removal has to wait for a store that is down. After this time it checks them again, even if that
 * store is still down.
 */
const LOOK_AGAIN_MS = 600_000;
const PAGE = { rowsMax: 256, bytesMax: 4 * 1024 * 1024 };
const REGISTERS_AT_ONCE = 4_096;
/** About the processor time for one register. The rest of a page's time is spent waiting for other stores, and needs no pause. */
const REGISTER_WORK_MS = 0.1;
/** The name of the task of removing records. If several nodes share the store, `LinkOwner` picks one to do it. */
const TASK = 'removal';

/** The progress of the scan over one of the two sections of `Store.deadRows`: the deleted rows, or the expired rows. */
interface Section {
  /**
   * Where the next pass of garbage collection resumes. Every row before this place waits for a store that is down or lost, so reading those
   * rows again is useless until that store is back.
   */
  after: DeadPlace | undefined;
  skipped: WaitingRows;
}

interface GcParts {
  readonly reports: ClaimReports;
  readonly promises: ExpiryPromises;
  readonly removedKeys: RemovedKeys;
  readonly keptRows: KeptRows;
  readonly registerGc: RegisterGc;
  readonly linkOwner: LinkOwner;
  /** Whether it is certain that this store has lost none of the writes that it sent to peers, as a restore from an old copy would. */
  readonly isUpToDate: () => boolean;
  /** The highest sequence that may be removed. Later rows have not been copied to a backup yet, and the backup needs their tombstones. */
  readonly mayRemoveUpTo: () => Sequence;
  readonly everyMs: number;
}

/**
 * Garbage-collects tombstones and expired records from this node's store, in periodic passes with pauses for client requests. Of the nodes
 * of a shared store, only one does it.
 *
 * Invariants:
 * - A record is removed only when every replica has merged all its writes (`core/replication/gc.ts`), never by age alone.
 * - An expired record also needs every replica's promise not to prolong it (`core/replication/expiry-promise.ts`).
 * - A row stays for its namespace's `keepDeletedSeconds` (`KeptRows`).
 * - Nothing is removed while this store is being bootstrapped or the layout is changing.
 *
 * Rows that wait for an absent store are skipped by later passes, until that store is back or `LOOK_AGAIN_MS` has passed.
 */
export class GarbageCollector {
  readonly #context: Dependencies;
  readonly #parts: GcParts;
  #deleted = newSection();
  #expired = newSection();
  /** The stores that are down and keep skipped rows from being removed. When one of them is back, the scan starts from the beginning. */
  readonly #absent = new Set<StoreName>();
  #startedOverAtMs = Number.NEGATIVE_INFINITY;
  #waiting = new WaitingRows();
  #removed = 0;
  /** Counts the registers that passes have found nearly ready for removal. Those are no reason for a long pause. */
  #onTheirWay = 0;
  #cancelTimer: CancelTimer = () => {};
  #isStopped = false;

  constructor(context: Dependencies, parts: GcParts) {
    this.#context = context;
    this.#parts = parts;
  }

  start(): void {
    this.#passAfter(this.#parts.everyMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelTimer();
  }

  /** Figures for the status and the metrics. `removed` counts the records that this process has removed since it started. */
  metrics(): GcHealth & { readonly removed: number } {
    const { keys, bytes } = this.#waiting;
    return {
      removed: this.#removed,
      waitingKeys: keys,
      waitingBytes: bytes,
      waitingFor: this.#waiting.byStore(Math.floor(this.#context.clusterClock.wallMs())),
    };
  }

  #passAfter(delayMs: number): void {
    const { clock, log } = this.#context;
    if (this.#isStopped) return;
    this.#cancelTimer = clock.timer(delayMs, () => {
      const startedAtMs = clock.monotonicMs();
      const doneBefore = this.#removed + this.#onTheirWay;
      const passed = this.#pass().finally(() => {
        const tookMs = clock.monotonicMs() - startedAtMs;
        const isWorthIt = this.#removed + this.#onTheirWay - doneBefore >= this.#waiting.keys;
        const pauseMs = Math.min(Math.max(this.#parts.everyMs, tookMs / PASS_SHARE), REMOVE_EVERY_MS_MAX);
        this.#passAfter(isWorthIt ? this.#parts.everyMs : pauseMs);
      });
      inBackground(log, 'removing deleted and expired records', passed);
    });
  }

  #mayRemove(): boolean {
    const { bootstrap, catalog } = this.#context;
    // Remove nothing while the layout changes: a store that is copying its new keys may not have read their tombstones yet.
    if (this.#isStopped || catalog.layout.isChanging) return false;
    return bootstrap.isBootstrapped() && this.#parts.isUpToDate();
  }

  async #pass(): Promise<void> {
    if (!this.#mayRemove() || !this.#parts.linkOwner.isDoneHere(TASK)) {
      this.#waiting = new WaitingRows();
      return;
    }
    this.#parts.keptRows.sample();
    this.#startOverIfDue();
    const found = new WaitingRows();
    const end = await this.#passSection(this.#deleted, 0, this.#deleted.after, found);
    const { dueMs } = this.#parts.promises;
    if (dueMs > 0) await this.#passSection(this.#expired, dueMs, this.#expired.after ?? end, found);
    for (const { skipped } of [this.#deleted, this.#expired]) found.join(skipped);
    this.#waiting = found;
  }

  #startOverIfDue(): void {
    const { clock } = this.#context;
    const nowMs = clock.monotonicMs();
    const isAnyBack = [...this.#absent].some((store) => !this.#isAbsent(store));
    if (nowMs - this.#startedOverAtMs < LOOK_AGAIN_MS && !isAnyBack) return;
    this.#absent.clear();
    this.#startedOverAtMs = nowMs;
    this.#deleted = newSection();
    this.#expired = newSection();
  }

  /** Whether `store` is another store that is down and not retired. Removal has to wait for it, and it cannot report any progress. */
  #isAbsent(store: StoreName): boolean {
    const { peers, catalog, self } = this.#context;
    return store !== self.store && !catalog.layout.isWithout(store) && !peers.isStoreLive(store);
  }

  /**
   * Scans one kind of rows, and removes those that may be removed. If `atMs` is 0 it scans the deleted rows, otherwise the rows that had
   * expired by `atMs`. Returns the place at which the last page began.
   *
   * Rows that must stay are counted in `waiting`. Those that later passes will skip are counted in `section.skipped` instead.
   */
  async #passSection(
    section: Section,
    atMs: number,
    from: DeadPlace | undefined,
    waiting: WaitingRows,
  ): Promise<DeadPlace | undefined> {
    const { clock } = this.#context;
    const promisedMs = this.#parts.promises.pastMs;
    let place = from;
    for (let canSkip = true; this.#mayRemove(); ) {
      const startedAtMs = clock.monotonicMs();
      const page = await this.#pageFrom(atMs, place);
      // The scan of expired rows starts at the last page of deleted rows. Filter out the deleted rows, because this pass has already
      // handled them.
      const rows = atMs === 0 ? page.rows : page.rows.filter(({ record }) => deadFromMs(record) !== 0);
      const upTo = this.#parts.mayRemoveUpTo();
      const byAge = Map.groupBy(rows, (row) => this.#parts.keptRows.has(row));
      const [kept, old] = [byAge.get(true) ?? [], byAge.get(false) ?? []];
      waiting.add(kept.map((row) => ({ ...row, waitsFor: [] })));
      const copied = old.filter(({ sequence }) => sequence <= upTo);
      // An expired row may be removed only after every replica, this store included, has promised not to prolong it. So handle only the
      // rows that this store's promise covers already. For the rest, raise the promise now. The other replicas follow suit, and a later
      // pass removes those rows.
      const promised = copied.filter(
        ({ record }) => isRegisterBytes(record) || (deadFromMs(record) ?? 0) <= promisedMs,
      );
      if (promised.length < copied.length) await this.#parts.promises.raiseTo(atMs);
      const { left, isDone } = await this.#removeFrom(promised, atMs);
      const isStuck = left.every((row) => row.hasLostWrite || row.waitsFor.some((name) => this.#isAbsent(name)));
      canSkip &&= page.next !== undefined && isDone && isStuck && promised.length === rows.length;
      if (canSkip) {
        section.after = page.next;
        section.skipped.add(left);
        for (const { waitsFor } of left) for (const name of waitsFor) if (this.#isAbsent(name)) this.#absent.add(name);
      } else waiting.add(left);
      if (page.next === undefined) break;
      place = page.next;
      const hasRegisters = rows.some(({ record }) => isRegisterBytes(record));
      const workFromMs = hasRegisters ? clock.monotonicMs() - rows.length * REGISTER_WORK_MS : startedAtMs;
      await restAfter(clock, Math.max(startedAtMs, workFromMs));
    }
    return place;
  }

  /**
   * Reads the next page of deleted or expired rows. Pages that contain Paxos registers are joined into a larger page, because removing the
   * registers of a page costs a round trip to all replicas.
   */
  async #pageFrom(atMs: number, place: DeadPlace | undefined): Promise<DeadPage> {
    const { store } = this.#context;
    const rows: StoredRow[] = [];
    let bytes = 0;
    let next = place;
    do {
      const page = await store.deadRows(atMs, next, PAGE);
      rows.push(...page.rows);
      for (const { record } of page.rows) bytes += record.length;
      next = page.next;
      if (!page.rows.some(({ record }) => isRegisterBytes(record))) break;
    } while (next !== undefined && rows.length < REGISTERS_AT_ONCE && bytes < PAGE.bytesMax);
    return { rows, next };
  }

  /** Removes the rows that may be removed. Returns the rows that must wait, and in `isDone` whether every attempted removal succeeded. */
  async #removeFrom(
    rows: readonly StoredRow[],
    atMs: number,
  ): Promise<{ readonly left: readonly WaitingRow[]; readonly isDone: boolean }> {
    const registers = rows.filter(({ record }) => isRegisterBytes(record));
    const ofRegisters = await this.#parts.registerGc.removeFrom(registers, () => this.#mayRemove());
    this.#removed += ofRegisters.removed;
    this.#onTheirWay += ofRegisters.onTheirWay;
    const sorted = sortDeadRows(this.#context, this.#parts.reports, rows);
    const confirmed = await confirmOverdue(this.#context, this.#parts.reports, sorted.waiting, atMs);
    const removable = [...sorted.removable, ...confirmed];
    const confirmedKeys = new Set(confirmed.map(({ key }) => key));
    const left = [...sorted.waiting.filter(({ key }) => !confirmedKeys.has(key)), ...ofRegisters.left];
    let isDone = true;
    for (let at = 0; at < removable.length; at += PAGE.rowsMax)
      if (!(await this.#removeRecords(removable.slice(at, at + PAGE.rowsMax), atMs))) isDone = false;
    return { left, isDone };
  }

  /** Removes records in one transaction. Returns false if some were kept, for example because they had changed meanwhile. */
  async #removeRecords(removable: readonly RemovableRow[], atMs: number): Promise<boolean> {
    const keys = removable.map(({ key }) => key);
    const removed = await this.#context.store.update(keys, (view) => this.#decide(view, removable, atMs));
    this.#removed += removed.length;
    this.#context.storeChunks.onRemoved(removed.map(({ key }) => key));
    this.#parts.removedKeys.add(
      removed.map(({ key, sequence, vector }) => ({
        key,
        sequence,
        record: encodeRecord({ vector, siblings: [], ledger: [] }),
      })),
    );
    return removed.length === removable.length;
  }

  /** Decides inside the transaction which records to delete. It checks each again, because it may have changed since the scan read it. */
  #decide(view: UpdateView, rows: readonly RemovableRow[], atMs: number): UpdateDecision<readonly RemovableRow[]> {
    const { applied, store } = view;
    if (store !== this.#context.store.id || !this.#mayRemove()) return { writes: [], result: [] };
    const removed = rows.filter(({ vector }, at) => {
      const bytes = view.record(at);
      if (bytes === undefined || (deadFromMs(bytes) ?? Number.POSITIVE_INFINITY) > atMs) return false;
      return sameVector(decodeVector(bytes), vector) && descends(applied, vector);
    });
    const writes = removed.map(({ key }): RecordWrite => ({ key, record: null }));
    const summary = removedOf(removed.map((row) => ({ ...row, expiredAtMs: deadFromMs(row.record) })));
    const notes = this.#context.localStore.removedNotes.after(view, summary, this.#context.clusterClock.wallMs());
    return { writes, notes, result: removed };
  }
}

function newSection(): Section {
  return { after: undefined, skipped: new WaitingRows() };
}
