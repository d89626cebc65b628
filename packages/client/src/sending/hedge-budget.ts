/** One call in this many may be hedged. */
const CALLS_PER_HEDGE = 20;
/** How many unused hedges are saved up, for the reads that are in flight when a node freezes. */
const SAVED_HEDGES_MAX = 200;

/**
 * Limits hedging at a single endpoint to 5% of the calls. If all nodes behind the endpoint are slow because they are
 * overloaded, hedging every read would double their load.
 */
export class HedgeBudget {
  /** In calls. The first call already pays for one hedge. */
  #credit = CALLS_PER_HEDGE - 1;

  onCall(): void {
    if (this.#credit < SAVED_HEDGES_MAX * CALLS_PER_HEDGE) this.#credit += 1;
  }

  /** Pays for one hedge. Returns `false` if the budget does not allow it. */
  take(): boolean {
    if (this.#credit < CALLS_PER_HEDGE) return false;
    this.#credit -= CALLS_PER_HEDGE;
    return true;
  }
}
