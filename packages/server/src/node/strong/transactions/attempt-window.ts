import type { Clock } from '../../../ports/clock.ts';

const SIZE = { min: 48, first: 256 };
/** So many attempts may run even while clean-ups fill the window. */
const ATTEMPTS_MIN = 8;
const LOOK_EVERY_MS = 20;
/** A timer that is this late shows that the processor has more work than it can do. */
const LATE_MS = 40;
const FACTOR = { late: 0.75, inTime: 1.03 };

/**
 * Limits how many attempts a node runs at once. Beginning a transaction takes next to no time, and its messages take a hundred times as
 * much later. So under overload a node would begin more and more of them, until none ended in time. The window shrinks while timers are
 * late, and grows otherwise. Waiting for far replicas or a slow disk therefore limits nothing.
 *
 * The clean-up after an attempt takes room too, and never waits for it. If it fell behind, all replicas would join in, and triple the work.
 */
export class AttemptWindow {
  /** Called when a full window has room again for another reason than the end of an attempt. */
  onRoom: () => void = () => {};
  readonly #clock: Clock;
  #size = SIZE.first;
  #attempts = 0;
  #cleanUps = 0;
  #isWatching = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** How many more attempts may begin now. */
  get room(): number {
    return Math.max(Math.floor(this.#size) - this.#running, ATTEMPTS_MIN - this.#attempts);
  }

  get #running(): number {
    return this.#attempts + this.#cleanUps;
  }

  onBegin(): void {
    this.#attempts += 1;
    this.#watch();
  }

  onEnd(): void {
    this.#attempts -= 1;
  }

  async cleanUp<Result>(work: Promise<Result>): Promise<Result> {
    this.#cleanUps += 1;
    this.#watch();
    try {
      return await work;
    } finally {
      this.#cleanUps -= 1;
      if (this.room === 1) this.onRoom();
    }
  }

  #watch(): void {
    if (this.#isWatching || this.#running < SIZE.min / 2) return;
    const dueAtMs = this.#clock.monotonicMs() + LOOK_EVERY_MS;
    this.#isWatching = true;
    this.#clock.timer(LOOK_EVERY_MS, () => {
      const wasFull = this.room <= 0;
      if (this.#clock.monotonicMs() - dueAtMs >= LATE_MS)
        this.#size = Math.max(SIZE.min, FACTOR.late * Math.min(this.#size, this.#running));
      else if (this.#size < 1.5 * this.#running) this.#size *= FACTOR.inTime;
      if (wasFull && this.room > 0) this.onRoom();
      this.#isWatching = false;
      this.#watch();
    });
  }
}
