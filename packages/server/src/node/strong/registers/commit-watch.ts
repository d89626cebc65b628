import type { Clock } from '../../../ports/clock.ts';

/**
 * A commit that takes longer than this counts as slow, because proposers wait only this long for a replica, plus the network round
 * trips.
 */
const SLOW_MS = 400;
/** How long a store counts as slow after one slow commit. */
const REMEMBERED_MS = 30_000;

/**
 * Detects slow disk commits of the Paxos acceptor. A slow store stops asking for read leases, because every write must wait for all
 * lease holders to accept it.
 */
export class CommitWatch {
  readonly #clock: Clock;
  #running = 0;
  /** The time of the last progress: when a commit last ended, or when one began while none was running. */
  #waitingSinceMs = 0;
  #slowUntilMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isSlow(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (this.#running > 0 && nowMs - this.#waitingSinceMs > SLOW_MS) this.#slowUntilMs = nowMs + REMEMBERED_MS;
    return nowMs < this.#slowUntilMs;
  }

  onBegin(): void {
    if (this.#running++ === 0) this.#waitingSinceMs = this.#clock.monotonicMs();
  }

  onEnd(): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#waitingSinceMs > SLOW_MS) this.#slowUntilMs = nowMs + REMEMBERED_MS;
    this.#waitingSinceMs = nowMs;
    this.#running -= 1;
  }
}
