import { MeridianError } from '@meridian/core/base/errors';
import type { Clock } from '../../ports/clock.ts';

// Limits how much work of one kind runs concurrently. The limit is called the *window*. It counts client requests, and
// *clean-ups*: the background work that remains after a transaction has responded.

/** A window's size is measured in places (units of work). One place is about the cost of a two-key transaction. */
const SIZE = { min: 48, first: 256 };
/** This many places remain available to requests even while clean-ups fill the window. */
const REQUESTS_MIN = 8;
const CHECK_INTERVAL_MS = 20;
/** A timer that fires this late indicates that the CPU is overloaded. */
const LATE_MS = 40;
/** Each check multiplies the window's size by one of these factors, depending on whether its timer fired late. */
const FACTOR = { late: 0.75, inTime: 1.03 };
/** While a window is full, further requests are rejected once `waiting` requests are queued and the oldest has waited for `ms`. */
const OVERLOAD = [
  { waiting: 128, ms: 1_000 },
  { waiting: 16, ms: 2_000 },
];

export function isOverloaded(waitingCount: number, longestMs: number): boolean {
  return OVERLOAD.some(({ waiting, ms }) => waitingCount >= waiting && longestMs >= ms);
}

/** Whether this node sheds load by rejecting requests, and how many requests its queues have rejected. */
export interface LoadShedding {
  readonly isOn: boolean;
  refused: number;
}

/**
 * An adaptive concurrency limit for one kind of work. Starting a transaction or a listing takes almost no time, and
 * the rest takes a hundred times as long later. Without a limit, an overloaded node would start more and more of
 * them, until none finished in time. The window shrinks while timers fire late, and grows otherwise. Waiting for
 * distant replicas or a slow disk therefore does not lower the limit.
 */
export class LoadWindow {
  /** Called when a full window has room again for a reason other than the end of a request. */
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

  /** Counts a request that was not admitted in time, and returns its error. */
  rejection(detail: string): MeridianError {
    this.#shedding.refused += 1;
    return new MeridianError('RATE_LIMITED', detail, { limit: 'nodeLoad' });
  }

  /** The number of free places. A request of any size may start if at least one place is free. */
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

  /**
   * Counts the clean-up after a transaction against the window, without making it wait for room. If
   * clean-ups fell behind, the other replicas would start to run them too, which triples the work.
   */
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

  /** While enough work is running, measures how late a timer fires, and resizes the window accordingly. */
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
