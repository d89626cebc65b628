/** The time that commits may spend adjusting digests per period. With more writes than that, rescanning the store is cheaper. */
const BUDGET_MS = 200;
const PERIOD_MS = 10_000;

/**
 * Decides whether a commit adjusts digests incrementally. During a flood of writes no commit does,
 * because its chunks would become stale anyway.
 */
export class AdjustingBudget {
  #leftMs = 0;
  #untilMs = Number.NEGATIVE_INFINITY;
  #changes = 0;
  /** The number of changes that most recently exhausted a period's budget. */
  #affordable = Number.POSITIVE_INFINITY;

  /** Counts the changes of a commit, and returns whether there is budget left to adjust digests for them. */
  take(changes: number, nowMs: number): boolean {
    if (nowMs >= this.#untilMs) {
      const isFlood = nowMs < this.#untilMs + PERIOD_MS && this.#changes > this.#affordable;
      [this.#leftMs, this.#untilMs, this.#changes] = [isFlood ? 0 : BUDGET_MS, nowMs + PERIOD_MS, 0];
    }
    this.#changes += changes;
    return this.#leftMs > 0;
  }

  spend(ms: number): void {
    this.#leftMs -= ms;
    if (this.#leftMs <= 0) this.#affordable = this.#changes;
  }
}
