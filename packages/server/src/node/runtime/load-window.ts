import { MeridianError } from '@meridian/core/base/errors';
import type { Clock } from '../../ports/clock.ts';

// Limits how much work of one kind runs concurrently. The limit is called the *window*. Both client requests and
// *clean-ups* take up room in it. A clean-up is the background work that remains after a transaction has responded.

/**
 * A window's size is measured in slots. One slot is about the cost of a two-key transaction. `first` is the initial
 * size.
 */
const SIZE = { min: 48, first: 256 };
/** This many slots remain available to requests even while clean-ups fill the window. */
const REQUESTS_MIN = 8;
const CHECK_INTERVAL_MS = 20;
/** A timer that fires this late indicates that the CPU is overloaded. */
const LATE_MS = 40;
/** Each check multiplies the window's size by one of these factors, depending on whether its timer fired late. */
const FACTOR = { late: 0.75, inTime: 1.03 };
/**
 * While a window is full, further requests are rejected if either of these two rules applies. A rule applies if at
 * least `waiting` requests are queued, and the oldest of them has waited for `ms`.
 */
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
  rejectedCount: number;
}

/**
 * An adaptive concurrency limit for one kind of work. A transaction or a listing is cheap to start, and costs a hundred
 * times as much to finish. Without a limit, an overloaded node would start more and more of them, until none finished
 * in time. The window shrinks while timers fire late, and grows otherwise. Waiting for distant replicas or a slow disk
 * therefore does not lower the limit.
 */
export class LoadWindow {
  /** Called when a full window has room again because it has grown or a clean-up has ended. `onEnd` never calls it. */
  onRoom: () => void = () => {};
  readonly #clock: Clock;
  readonly #shedding: LoadShedding;
  #size = SIZE.first;
  #requestSlots = 0;
  #cleanUpSlots = 0;
  #isMeasuring = false;

  constructor(clock: Clock, shedding: LoadShedding) {
    this.#clock = clock;
    this.#shedding = shedding;
  }

  /** Returns the error for a request that was not admitted in time, and adds it to `rejectedCount`. */
  rejectRequest(detail: string): MeridianError {
    this.#shedding.rejectedCount += 1;
    return new MeridianError('RATE_LIMITED', detail, { limit: 'nodeLoad' });
  }

  /** The number of free slots. A request of any size may start if at least one slot is free. */
  get freeSlots(): number {
    if (!this.#shedding.isOn) return Number.POSITIVE_INFINITY;
    return Math.max(Math.floor(this.#size) - this.#slotsInUse, REQUESTS_MIN - this.#requestSlots);
  }

  get #slotsInUse(): number {
    return this.#requestSlots + this.#cleanUpSlots;
  }

  onBegin(slots: number): void {
    this.#requestSlots += slots;
    this.#measureTimerDelay();
  }

  onEnd(slots: number): void {
    this.#requestSlots -= slots;
  }

  /**
   * Counts the clean-up after a transaction against the window, without making it wait for room. If
   * clean-ups fell behind, the other replicas would start to run them too, which triples the work.
   */
  async trackCleanUp<Result>(slots: number, work: Promise<Result>): Promise<Result> {
    this.#cleanUpSlots += slots;
    this.#measureTimerDelay();
    try {
      return await work;
    } finally {
      const wasFull = this.freeSlots <= 0;
      this.#cleanUpSlots -= slots;
      if (wasFull && this.freeSlots > 0) this.onRoom();
    }
  }

  /** While enough work is running, measures how late a timer fires, and resizes the window accordingly. */
  #measureTimerDelay(): void {
    if (this.#isMeasuring || this.#slotsInUse < SIZE.min / 2) return;
    const dueAtMs = this.#clock.monotonicMs() + CHECK_INTERVAL_MS;
    this.#isMeasuring = true;
    this.#clock.timer(CHECK_INTERVAL_MS, () => {
      const wasFull = this.freeSlots <= 0;
      if (this.#clock.monotonicMs() - dueAtMs >= LATE_MS)
        this.#size = Math.max(SIZE.min, FACTOR.late * Math.min(this.#size, this.#slotsInUse));
      else if (this.#size < 1.5 * this.#slotsInUse) this.#size *= FACTOR.inTime;
      if (wasFull && this.freeSlots > 0) this.onRoom();
      this.#isMeasuring = false;
      this.#measureTimerDelay();
    });
  }
}
