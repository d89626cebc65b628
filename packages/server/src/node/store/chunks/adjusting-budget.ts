// For anti-entropy, a store keeps a digest (hash) of each *chunk*, a range of adjacent keys. A commit either *adjusts*
// the digests of its chunks incrementally, which costs CPU time, or flags the chunks as stale for a later rescan.

/** The time that commits may spend adjusting digests per period. With more writes than that, rescanning the store is cheaper. */
const BUDGET_MS = 200;
const PERIOD_MS = 10_000;

/**
 * Decides whether a commit adjusts digests incrementally. If the last period had more changed rows than the budget
 * can cover, this period gets no budget at all. It would run out, and the chunks would become stale anyway.
 */
export class AdjustingBudget {
  #leftMs = 0;
  #periodEndMs = Number.NEGATIVE_INFINITY;
  #changedRowsInPeriod = 0;
  /** The number of changed rows that most recently exhausted a period's budget. */
  #affordableChanges = Number.POSITIVE_INFINITY;

  /** Counts the changed rows of a commit, and returns whether there is budget left to adjust digests for them. */
  admitChanges(changes: number, nowMs: number): boolean {
    if (nowMs >= this.#periodEndMs) {
      const isFlood = nowMs < this.#periodEndMs + PERIOD_MS && this.#changedRowsInPeriod > this.#affordableChanges;
      [this.#leftMs, this.#periodEndMs, this.#changedRowsInPeriod] = [isFlood ? 0 : BUDGET_MS, nowMs + PERIOD_MS, 0];
    }
    this.#changedRowsInPeriod += changes;
    return this.#leftMs > 0;
  }

  /** Charges the time that adjusting digests took. */
  spend(ms: number): void {
    this.#leftMs -= ms;
    if (this.#leftMs <= 0) this.#affordableChanges = this.#changedRowsInPeriod;
  }
}
