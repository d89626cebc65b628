const TICK_MS = 250;
/**
 * How long after a pause the node may still be reading requests that were sent during it. Each event
 * loop iteration accepts only a few connections.
 */
const WAKING_MS = 5_000;

/**
 * Detects pauses of this process: a suspended machine, SIGSTOP, or work that blocks the event loop. A client that timed out
 * during a pause may have written a newer value at another node, which its old request must not overwrite. So after a
 * pause, the front ends check that the client is still connected before they run a write.
 */
export class PauseDetector {
  readonly #pauseMsMin: number;
  #tickedAtMs = performance.now();
  /** The time of the last tick by the wall clock, because the monotonic clock stops while the machine is suspended. */
  #tickedAtWallMs = Date.now();
  #wokeAtMs = Number.NEGATIVE_INFINITY;
  readonly #timer = setInterval(() => this.#tick(), TICK_MS).unref();

  /** @param pauseMsMin Shorter pauses are ignored, because no client times out within them. */
  constructor(pauseMsMin: number) {
    this.#pauseMsMin = pauseMsMin;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    // Called for its side effect: it records a pause that has just ended.
    this.wasRecentlyPaused();
    this.#tickedAtMs = performance.now();
    this.#tickedAtWallMs = Date.now();
  }

  /** Whether requests sent during a pause may still be waiting to be read. */
  wasRecentlyPaused(): boolean {
    const nowMs = performance.now();
    const sinceTickMs = Math.max(nowMs - this.#tickedAtMs, Date.now() - this.#tickedAtWallMs);
    if (sinceTickMs >= TICK_MS + this.#pauseMsMin) this.#wokeAtMs = nowMs;
    return nowMs - this.#wokeAtMs < WAKING_MS;
  }
}

/**
 * Calls `next` after the next event loop iteration. By then it is known whether the client of a request that was just
 * read has disconnected, because Node.js reads the end of a connection one iteration after its data.
 */
export function afterNextLoopIteration(next: () => void): void {
  setImmediate(() => setImmediate(next));
}
