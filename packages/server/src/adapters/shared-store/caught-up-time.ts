import type { Sequence } from '@meridian/core/base/ids';

interface SequenceReport {
  readonly sequence: Sequence;
  readonly atMs: number;
}

/**
 * When several nodes share one store, each learns of the others' commits with a delay. This class tracks the time as of
 * which this node has every commit of the store.
 * Say a report shows that the store was at sequence 50 at 12:00. Once this node has all commits up to 50, it is up to
 * date as of 12:00.
 */
export class CaughtUpTime {
  #asOfMs: number;
  /**
   * The report that this node is catching up to. Later reports are ignored until then, because a lagging
   * node would otherwise never catch up.
   */
  #awaitedReport: SequenceReport | undefined;

  constructor(nowMs: number) {
    this.#asOfMs = nowMs;
  }

  /**
   * Records a report that the store's sequence was at most `sequence` at the monotonic time `atMs`. `deliveredTo` is
   * the sequence up to which this node has all commits.
   */
  recordReport(sequence: Sequence, atMs: number, deliveredTo: Sequence): void {
    this.asOfMs(deliveredTo);
    if (sequence <= deliveredTo) this.#asOfMs = Math.max(this.#asOfMs, atMs);
    else this.#awaitedReport ??= { sequence, atMs };
  }

  asOfMs(deliveredTo: Sequence): number {
    if (this.#awaitedReport && this.#awaitedReport.sequence <= deliveredTo) {
      this.#asOfMs = Math.max(this.#asOfMs, this.#awaitedReport.atMs);
      this.#awaitedReport = undefined;
    }
    return this.#asOfMs;
  }

  /** Stops waiting: the database has lost commits, or the store has a new id, so the awaited sequence may never be reached. */
  dropAwaitedReport(): void {
    this.#awaitedReport = undefined;
  }
}
