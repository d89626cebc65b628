const TICK_MS = 250;
/** How long requests from the time of the pause may still be read. Each turn of the event loop accepts one connection. */
const WAKING_MS = 5_000;

/**
 * Notices pauses of this process: a suspended machine, SIGSTOP, or work that blocks the event loop. A client that has given up meanwhile may
 * have written something newer at another node, which its old request must not overwrite.
 */
export class Pauses {
  readonly #pauseMsMin: number;
  #tickedAtMs = performance.now();
  /** Likewise by the wall clock, because the other one stands still while the machine is suspended. */
  #tickedAtWallMs = Date.now();
  #wokeAtMs = Number.NEGATIVE_INFINITY;
  readonly #timer = setInterval(() => this.#tick(), TICK_MS).unref();

  /** @param pauseMsMin Shorter pauses do not count, because no client gives up within them. */
  constructor(pauseMsMin: number) {
    this.#pauseMsMin = pauseMsMin;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    this.wasPaused();
    this.#tickedAtMs = performance.now();
    this.#tickedAtWallMs = Date.now();
  }

  /** Whether requests from the time of a pause may still be read. */
  wasPaused(): boolean {
    const nowMs = performance.now();
    const sinceTickMs = Math.max(nowMs - this.#tickedAtMs, Date.now() - this.#tickedAtWallMs);
    if (sinceTickMs >= TICK_MS + this.#pauseMsMin) this.#wokeAtMs = nowMs;
    return nowMs - this.#wokeAtMs < WAKING_MS;
  }
}

/** Calls `next` once it shows whether a client has left. Its request is read first, and the end of its connection in the next turn. */
export function afterNextTurn(next: () => void): void {
  setImmediate(() => setImmediate(next));
}
