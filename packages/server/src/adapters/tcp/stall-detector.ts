import type { CancelTimer, Clock } from '../../ports/clock.ts';

const CHECKS_PER_LIMIT = 4;

/**
 * Calls `onStall` once if progress was expected but none occurred for `limitMs`. It counts checks instead of
 * elapsed time, so that a paused process does not blame its peers when it resumes.
 */
export class StallDetector {
  readonly #clock: Clock;
  readonly #limitMs: number;
  readonly #isExpected: () => boolean;
  readonly #onStall: () => void;
  #checksWithoutProgress = 0;
  #cancelTimer: CancelTimer = () => {};

  constructor(clock: Clock, limitMs: number, isExpected: () => boolean, onStall: () => void) {
    this.#clock = clock;
    this.#limitMs = limitMs;
    this.#isExpected = isExpected;
    this.#onStall = onStall;
  }

  start(): void {
    this.#cancelTimer = this.#clock.timer(this.#limitMs / CHECKS_PER_LIMIT, () => {
      if (!this.#isExpected()) this.#checksWithoutProgress = 0;
      else if (this.#checksWithoutProgress++ === CHECKS_PER_LIMIT) {
        this.#onStall();
        return;
      }
      this.start();
    });
  }

  /** Reports progress. */
  recordProgress(): void {
    this.#checksWithoutProgress = 0;
  }

  stop(): void {
    this.#cancelTimer();
  }
}
