/** Commits may spend so much time on adjusting digests in each period. A store with more writes is cheaper to read again. */
const BUDGET_MS = 200;
const PERIOD_MS = 10_000;

/** Decides whether a commit adjusts digests. While a flood of writes lasts, none does, because its chunks would end up stale anyway. */
export class AdjustingBudget {
  #leftMs = 0;
  #untilMs = Number.NEGATIVE_INFINITY;
  #changes = 0;
  /** How many changes have last used up the time of a period. */
  #affordable = Number.POSITIVE_INFINITY;

  /** Counts the changes of a commit, and returns whether there is time for them. */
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
