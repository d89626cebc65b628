import type { Sequence } from '@meridian/core/base/ids';

interface SequenceReport {
  readonly sequence: Sequence;
  readonly atMs: number;
}

/**
 * Tracks the time as of which this node has every commit of the store, regardless of which node made it.
 * This requires reports of the sequence that the store had reached at a given time. Once the node has
 * all commits up to that sequence, it is up to date as of that time.
 */
export class CaughtUpTime {
  #asOfMs: number;
  /**
   * The report that this node is catching up to. Later reports are ignored until then, because a lagging
   * node would otherwise never catch up.
   */
  #awaited: SequenceReport | undefined;

  constructor(nowMs: number) {
    this.#asOfMs = nowMs;
  }

  /**
   * Records a report that the store's sequence was at most `sequence` at the monotonic time `atMs`. `deliveredTo` is
   * the sequence up to which this node has all commits.
   */
  reached(sequence: Sequence, atMs: number, deliveredTo: Sequence): void {
    this.asOfMs(deliveredTo);
    if (sequence <= deliveredTo) this.#asOfMs = Math.max(this.#asOfMs, atMs);
    else this.#awaited ??= { sequence, atMs };
  }

  asOfMs(deliveredTo: Sequence): number {
    if (this.#awaited && this.#awaited.sequence <= deliveredTo) {
      this.#asOfMs = Math.max(this.#asOfMs, this.#awaited.atMs);
      this.#awaited = undefined;
    }
    return this.#asOfMs;
  }

  /** Stops waiting: the database has lost commits, or the store has a new id, so the awaited sequence may never be reached. */
  forget(): void {
    this.#awaited = undefined;
  }
}
