import { MeridianError } from '@meridian/core/base/errors';
import type { Clock } from '../../ports/clock.ts';

/** The size of a window is counted in places. One place is about the work of a transaction of two keys. */
const SIZE = { min: 48, first: 256 };
/** So many places are left to requests even while clean-ups fill the window. */
const REQUESTS_MIN = 8;
const CHECK_INTERVAL_MS = 20;
/** A timer that is this late shows that the processor has more work than it can do. */
const LATE_MS = 40;
const FACTOR = { late: 0.75, inTime: 1.03 };
/** While a window is full, further requests are refused once `waiting` are queued and the oldest has waited for `ms`. */
const OVERLOAD = [
  { waiting: 128, ms: 1_000 },
  { waiting: 16, ms: 2_000 },
];

export function isOverloaded(waitingCount: number, longestMs: number): boolean {
  return OVERLOAD.some(({ waiting, ms }) => waitingCount >= waiting && longestMs >= ms);
}

/** Whether this node refuses requests when it has too many, and how many its queues have refused. */
export interface LoadShedding {
  readonly isOn: boolean;
  refused: number;
}

/**
 * Limits how much work of one kind a node runs at once. Beginning a transaction or a listing takes next to no time, and the rest takes a
 * hundred times as much later. So under overload a node would begin more and more of them, until none ended in time. The window shrinks while
 * timers are late, and grows otherwise. Waiting for far replicas or a slow disk therefore limits nothing.
 */
export class LoadWindow {
  /** Called when a full window has room again for another reason than the end of a request. */
  onRoom: () => void = () => {};
  readonly #clock: Clock;
  readonly #shedding: LoadShedding;
  #size = SIZE.first;
  #requests = 0;
  #cleanUps = 0;
  #isWatching = false;

  constructor(clock: Clock, shedding: LoadShedding) {
    this.#clock = clock;
    this.#shedding = shedding;
  }

  /** Counts a request that has found no room in time, and returns its error. */
  rejection(detail: string): MeridianError {
    this.#shedding.refused += 1;
    return new MeridianError('RATE_LIMITED', detail, { limit: 'nodeLoad' });
  }

  /** How many places are free. A request of any size may begin if there is one. */
  get room(): number {
    if (!this.#shedding.isOn) return Number.POSITIVE_INFINITY;
    return Math.max(Math.floor(this.#size) - this.#running, REQUESTS_MIN - this.#requests);
  }

  get #running(): number {
    return this.#requests + this.#cleanUps;
  }

  onBegin(places: number): void {
    this.#requests += places;
    this.#watch();
  }

  onEnd(places: number): void {
    this.#requests -= places;
  }

  /** The clean-up after a transaction takes room too, and never waits for it. If it fell behind, all replicas would join in, and triple the work. */
  async cleanUp<Result>(places: number, work: Promise<Result>): Promise<Result> {
    this.#cleanUps += places;
    this.#watch();
    try {
      return await work;
    } finally {
      const wasFull = this.room <= 0;
      this.#cleanUps -= places;
      if (wasFull && this.room > 0) this.onRoom();
    }
  }

  #watch(): void {
    if (this.#isWatching || this.#running < SIZE.min / 2) return;
    const dueAtMs = this.#clock.monotonicMs() + CHECK_INTERVAL_MS;
    this.#isWatching = true;
    this.#clock.timer(CHECK_INTERVAL_MS, () => {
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
