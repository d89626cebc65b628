import type { CancelTimer, Clock } from '../../ports/clock.ts';

const CHECKS = 4;

/**
 * Calls `onStall` once if progress was expected but none occurred for `limitMs`. It counts checks instead of
 * elapsed time, so that a paused process does not blame its peers when it resumes.
 */
export class StallDetector {
  readonly #clock: Clock;
  readonly #limitMs: number;
  readonly #isExpected: () => boolean;
  readonly #onStall: () => void;
  #checks = 0;
  #cancelTimer: CancelTimer = () => {};

  constructor(clock: Clock, limitMs: number, isExpected: () => boolean, onStall: () => void) {
    this.#clock = clock;
    this.#limitMs = limitMs;
    this.#isExpected = isExpected;
    this.#onStall = onStall;
  }

  watch(): void {
    this.#cancelTimer = this.#clock.timer(this.#limitMs / CHECKS, () => {
      if (!this.#isExpected()) this.#checks = 0;
      else if (this.#checks++ === CHECKS) {
        this.#onStall();
        return;
      }
      this.watch();
    });
  }

  reset(): void {
    this.#checks = 0;
  }

  stop(): void {
    this.#cancelTimer();
  }
}
