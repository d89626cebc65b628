/** A block from memory or from a local SSD takes less. */
const SLOW_MS = 0.4;
/** No single read counts for more, because the process may have been paused in it. */
const COUNTED_MS_MAX = 3 * SLOW_MS;
const WEIGHT = 1 / 8;
/** After this time, reads are tried on the event loop again. */
const AVOIDED_MS = 2_000;

/** Notices when reads of LevelDB's files wait for the disk, and so hold up all other requests. */
export class SlowReads {
  #averageMs = 0;
  #untilMs = 0;

  /** Saves a look at the clock on a fast disk. */
  get wereSlow(): boolean {
    return this.#averageMs > SLOW_MS;
  }

  areSlowAt(nowMs: number): boolean {
    return nowMs < this.#untilMs;
  }

  add(startedAtMs: number, nowMs: number): void {
    if (this.areSlowAt(nowMs)) return;
    const tookMs = Math.min(COUNTED_MS_MAX, nowMs - startedAtMs);
    this.#averageMs += WEIGHT * (tookMs - this.#averageMs);
    if (this.#averageMs > SLOW_MS && tookMs > SLOW_MS) this.#untilMs = nowMs + AVOIDED_MS;
  }
}
