// Balances a *copy* (a backup run) against client load. A copy reads the store in *pages* of rows, and uploads them in
// *segments* (files) to its *target* (a directory or bucket).
//
// A store keeps only the latest row of each key, so a copy is restorable only once it has caught up with the last
// write. It must therefore read faster than clients write. Its *debt* says by how many pages it is behind: each commit
// adds to the debt, and each page that is read reduces it. The higher the debt, the more the copy takes from clients.

import type { CancelTimer } from '../../ports/clock.ts';
import type { PageLimits, StoredRow } from '../../ports/store.ts';
import { pauseForElapsedTime, yieldToOthers } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'metrics' | 'store'>;

/** A node that has served no client for this long copies at full speed. */
const IDLE_AFTER_MS = 1_000;
/** While clients are being served, pages are smaller by this factor, so that a page delays a request by less than a millisecond. */
const BUSY_DIVISOR = 16;
/**
 * While clients are served, a backup pauses after each page for as long as the page took, but at most this long. A slower page was mostly
 * waiting for the disk, which delays no client.
 */
const PAGE_PAUSE_MS_MAX = 20;
/**
 * Each page's worth of writes adds this many pages to the debt, so a copy must read this many times as fast as clients
 * write. It then catches up with ten seconds of steady writes within five seconds.
 */
const DEBT_PER_PAGE_WRITTEN = 3;
/**
 * Bounds on the debt, in pages. `min` limits the credit that a fast copy can build up. Above `throttling`, commits are
 * paused. Debt beyond `max` is not counted.
 */
const DEBT = { min: -1, throttling: 4, max: 32 };
/** A commit waits for a copy for at most this long, so that the wait is never mistaken for a stalled disk. */
const COMMIT_PAUSE_MS_MAX = 1_000;
/**
 * The backup target counts as the bottleneck if a finished segment waits for the previous upload both longer than
 * `TARGET_WAIT_MS`, and longer than `TARGET_WAIT_FACTOR` times the time that the segment took to build.
 */
const [TARGET_WAIT_MS, TARGET_WAIT_FACTOR] = [400, 2];
/**
 * A page's size in bytes grows with the debt up to this factor, because starting a page is expensive if values are
 * large. In a shared store its row count grows too, because the other nodes are not throttled.
 */
const GROWTH_MAX = 8;

export interface PaceOptions {
  /** The size of a normal page, which is also the unit of the debt. */
  readonly page: PageLimits;
  /**
   * A copy first scans all keys, if it is a full backup, and then reads the rows that have changed. After this long in
   * the second phase, it no longer pauses in favor of clients.
   */
  readonly hurryAfterMs: number;
  /** Whether the copy has priority over all writes, because a cut (a snapshot across stores) is waiting for it. */
  readonly isUrgent: boolean;
  /** Whether uploads to the target are failing. Commits then do not wait. */
  readonly isTargetFailing: boolean;
}

/** Pauses the store's commits while any of its running copies is behind. */
export class CommitThrottle {
  readonly #context: Dependencies;
  readonly #paces = new Set<CopyPace>();
  #isListening = false;
  #cancelPause: CancelTimer | undefined;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  add(pace: CopyPace): void {
    if (!this.#isListening) this.#context.store.onCommit(({ rows }) => this.#onCommit(rows));
    this.#isListening = true;
    this.#paces.add(pace);
  }

  remove(pace: CopyPace): void {
    this.#paces.delete(pace);
    this.resumeIfCaughtUp();
  }

  resumeIfCaughtUp(): void {
    if (this.#cancelPause && !this.#isAnyCopyBehind) this.#resumeCommits();
  }

  get #isAnyCopyBehind(): boolean {
    return [...this.#paces].some(({ isBehind }) => isBehind);
  }

  #onCommit(rows: readonly StoredRow[]): void {
    if (this.#paces.size === 0) return;
    for (const pace of this.#paces) pace.onWritten(rows);
    this.#pauseIfNeeded();
  }

  #pauseIfNeeded(): void {
    if (this.#cancelPause || !this.#isAnyCopyBehind) return;
    const { store, clock } = this.#context;
    store.queue.setPaused(true);
    this.#cancelPause = clock.timer(COMMIT_PAUSE_MS_MAX, () => {
      // This lets one commit start.
      this.#resumeCommits();
      clock.soon(() => this.#pauseIfNeeded());
    });
  }

  #resumeCommits(): void {
    this.#cancelPause?.();
    this.#cancelPause = undefined;
    this.#context.store.queue.setPaused(false);
  }
}

/**
 * Controls the speed of one running copy, by its debt:
 * 1. Without debt, and while clients are active, it reads small pages, and leaves half of the time to them.
 * 2. With debt, it reads full pages without a pause.
 * 3. Above `DEBT.throttling`, commits wait for the copy. Pages with more rows would not catch up: reading a few hundred
 *    rows takes several event loop iterations, and in each of them clients can commit a thousand.
 *
 * Commits wait only for this node's own work: never for the target, nor for a copy whose bottleneck is the target.
 */
export class CopyPace {
  readonly #context: Dependencies;
  readonly #throttle: CommitThrottle;
  readonly #options: PaceOptions;
  /** The number of pages that the copy should have read by now, but has not. */
  #debt: number;
  /** Whether uploading is the bottleneck, rather than reading. Such a copy never pauses commits. */
  #isLimitedByTarget: boolean;
  /** The node's count of client operations, and when that count was last seen to change. */
  #operationCount = 0;
  #lastOperationAtMs: number;
  #pageBeganAtMs = 0;
  #segmentBeganAtMs: number;
  /** From this time on, the copy no longer pauses in favor of clients. */
  #fullSpeedFromMs = Number.POSITIVE_INFINITY;

  constructor(context: Dependencies, throttle: CommitThrottle, options: PaceOptions) {
    this.#context = context;
    this.#throttle = throttle;
    this.#options = options;
    this.#debt = options.isUrgent ? DEBT.max : 0;
    this.#isLimitedByTarget = options.isTargetFailing;
    this.#lastOperationAtMs = context.clock.monotonicMs();
    this.#segmentBeganAtMs = this.#lastOperationAtMs;
    throttle.add(this);
  }

  /** Call this when the last page has been read, or the copy has failed. */
  end(): void {
    this.#throttle.remove(this);
  }

  get isBehind(): boolean {
    return this.#debt > DEBT.throttling && !this.#isLimitedByTarget;
  }

  onWritten(rows: readonly StoredRow[]): void {
    const debtMax = this.#isLimitedByTarget ? Math.max(this.#debt, DEBT.throttling) : DEBT.max;
    this.#debt = Math.min(debtMax, this.#debt + DEBT_PER_PAGE_WRITTEN * this.#sizeInPages(rows));
  }

  /** Starts the `hurryAfterMs` period. Call it when the full scan, if any, is done, and only changes are left. */
  beginChanges(): void {
    this.#fullSpeedFromMs = this.#context.clock.monotonicMs() + this.#options.hurryAfterMs;
  }

  /** Returns the limits of the next page. */
  beginPage(): PageLimits {
    const { clock, metrics, store } = this.#context;
    this.#pageBeganAtMs = clock.monotonicMs();
    const operationCount = metrics.readsLocal + metrics.readsQuorum + metrics.readsByLease + metrics.writesAcknowledged;
    if (operationCount !== this.#operationCount)
      [this.#operationCount, this.#lastOperationAtMs] = [operationCount, this.#pageBeganAtMs];
    const growth = Math.min(Math.max(1, this.#debt), GROWTH_MAX);
    const factor = this.#yieldsToClients ? 1 / BUSY_DIVISOR : growth;
    const { rowsMax, bytesMax } = this.#options.page;
    const rowsFactor = store.shared ? factor : Math.min(1, factor);
    return { rowsMax: Math.ceil(rowsFactor * rowsMax), bytesMax: Math.ceil(factor * bytesMax) };
  }

  pauseAfterPage(rows: readonly StoredRow[]): Promise<void> {
    const { clock } = this.#context;
    this.#debt = Math.max(DEBT.min, this.#debt - this.#sizeInPages(rows));
    this.#throttle.resumeIfCaughtUp();
    if (!this.#yieldsToClients) return yieldToOthers(clock);
    return pauseForElapsedTime(clock, Math.max(this.#pageBeganAtMs, clock.monotonicMs() - PAGE_PAUSE_MS_MAX));
  }

  /** Waits for the upload of the previous segment, once the next segment is ready. `upload` is `undefined` if it has already finished. */
  async waitFor(upload: Promise<unknown> | undefined): Promise<void> {
    const { clock } = this.#context;
    const readyAtMs = clock.monotonicMs();
    if (upload) {
      this.#isLimitedByTarget = true;
      this.#throttle.resumeIfCaughtUp();
      await upload;
    }
    const nowMs = clock.monotonicMs();
    const buildTimeMs = readyAtMs - this.#segmentBeganAtMs;
    this.#isLimitedByTarget = nowMs - readyAtMs > Math.max(TARGET_WAIT_FACTOR * buildTimeMs, TARGET_WAIT_MS);
    this.#segmentBeganAtMs = nowMs;
  }

  get #yieldsToClients(): boolean {
    const nowMs = this.#pageBeganAtMs;
    return this.#debt <= 0 && nowMs < this.#fullSpeedFromMs && nowMs - this.#lastOperationAtMs < IDLE_AFTER_MS;
  }

  #sizeInPages(rows: readonly StoredRow[]): number {
    const { rowsMax, bytesMax } = this.#options.page;
    return rows.length / rowsMax + rows.reduce((sum, { record }) => sum + record.length, 0) / bytesMax;
  }
}
