import type { Clock } from '../../ports/clock.ts';

/** Proposers wait no longer for a replica, besides the round trips. */
const SLOW_MS = 400;
/** For how long a store counts as slow after such a commit. */
const REMEMBERED_MS = 30_000;

/** Notices when the acceptor's commits take long. */
export class CommitWatch {
  readonly #clock: Clock;
  #running = 0;
  /** Since when commits run, and none has ended. */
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
