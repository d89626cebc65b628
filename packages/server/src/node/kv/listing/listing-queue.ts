import type { Clock } from '../../../ports/clock.ts';
import type { Deadline } from '../../runtime/deadline.ts';
import { isOverloaded, type LoadShedding, LoadWindow } from '../../runtime/load-window.ts';

/**
 * `LoadWindow` is a concurrency limit, measured in slots. A listing occupies one slot per 50 keys that it asks for,
 * counting at most 1,000 keys.
 */
const KEYS = { perSlot: 50, max: 1_000 };
const TOO_MANY = 'Too many listings are queued at this node. Nothing was done. Try again later.';

interface QueuedListing {
  readonly deadline: Deadline;
  readonly begin: () => void;
}

/** Admission control for listings: queues new listings in FIFO order while the CPU cannot keep up with the running ones. */
export class ListingQueue {
  readonly #clock: Clock;
  readonly #window: LoadWindow;
  readonly #waiting = new Set<QueuedListing>();

  constructor(clock: Clock, shedding: LoadShedding) {
    this.#clock = clock;
    this.#window = new LoadWindow(clock, shedding);
    this.#window.onRoom = () => this.#beginNext();
  }

  /**
   * Runs `list` once there is room for it. A listing is queued for at most half of its remaining time.
   * @throws RATE_LIMITED, and any error of `list`
   */
  async run(limit: number, deadline: Deadline, list: () => Promise<void>): Promise<void> {
    const slots = Math.ceil(Math.min(limit, KEYS.max) / KEYS.perSlot);
    if (this.#waiting.size === 0 && this.#window.freeSlots > 0) this.#window.onBegin(slots);
    else await this.#wait(slots, deadline);
    try {
      await list();
    } finally {
      this.#window.onEnd(slots);
      this.#beginNext();
    }
  }

  #wait(slots: number, deadline: Deadline): Promise<void> {
    const [first] = this.#waiting;
    if (first && isOverloaded(this.#waiting.size, first.deadline.spentMs)) throw this.#window.rejectRequest(TOO_MANY);
    return new Promise((resolve, reject) => {
      const cancelTimer = this.#clock.timer(deadline.leftMs / 2, () => {
        this.#waiting.delete(waiting);
        reject(this.#window.rejectRequest(TOO_MANY));
      });
      const begin = (): void => {
        cancelTimer();
        this.#window.onBegin(slots);
        resolve();
      };
      const waiting = { deadline, begin };
      this.#waiting.add(waiting);
    });
  }

  #beginNext(): void {
    for (const waiting of this.#waiting) {
      if (this.#window.freeSlots <= 0) return;
      this.#waiting.delete(waiting);
      waiting.begin();
    }
  }
}
