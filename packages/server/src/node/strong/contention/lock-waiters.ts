import type { RecordKey } from '@meridian/core/base/ids';
import type { Clock } from '../../../ports/clock.ts';
import { RESERVATION_LIMITS } from '../../runtime/limits.ts';
import { sleep } from '../../runtime/timing.ts';
import type { HotKeys } from './hot-keys.ts';
import type { Reservations } from './reservations.ts';

/** How often a key with waiters is polled. Polling detects an expiry, and a delete that did not go through this node. */
const POLL_MS = 250;
/** A waiter keeps its queue position for this long between two of its requests. */
const REQUEST_GAP_MS_MAX = 2_000;
/**
 * The time that a waiter has to take the lock, in addition to the round trip to its node. A dead waiter delays the next one by this long.
 */
const ACQUIRE_MS = 500;

interface Dependencies {
  readonly clock: Clock;
  /** The reservations of hot keys. */
  readonly reservations: Reservations;
  readonly hotKeys: HotKeys;
  /** Whether the key appears to have no value. Never rejects. */
  isFree(key: RecordKey): Promise<boolean>;
}

interface QueueEntry {
  readonly reservationMs: number;
  /** Until when the waiter counts as present: its latest request's timeout, or the time its create was rejected. */
  seenUntilMs: number;
  readonly wake: () => void;
  /** Whether the waiter was given a reservation, and has not used it yet. */
  hasUnusedReservation: boolean;
}

/**
 * Queues the callers that wait until a key has no value in order to create it, as for a lock. A delete
 * wakes only the caller that has waited longest, and gives it a reservation. A caller waits by long polling: it may
 * send several requests in a row, under the same `name`, and keeps its queue position between them.
 */
export class LockWaiters {
  readonly #dependencies: Dependencies;
  /** For each key, the queue entries by caller name, in arrival order. */
  readonly #queues = new Map<RecordKey, Map<string, QueueEntry>>();

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Resolves when the caller has a reservation, or after `waitMs`. `rttMs` is the round trip to the caller's node. */
  wait(key: RecordKey, name: string, waitMs: number, rttMs: number): Promise<void> {
    const { clock, reservations } = this.#dependencies;
    if (reservations.has(name)) return Promise.resolve();
    const queue = this.#queues.get(key) ?? new Map<string, QueueEntry>();
    if (queue.size >= RESERVATION_LIMITS.waitingMax && !queue.has(name)) return sleep(clock, waitMs);
    return new Promise((resolve) => {
      const cancelTimer = clock.timer(waitMs, resolve);
      const wake = (): void => {
        cancelTimer();
        resolve();
      };
      queue.get(name)?.wake();
      queue.set(name, {
        reservationMs: ACQUIRE_MS + rttMs,
        seenUntilMs: clock.monotonicMs() + waitMs,
        wake,
        hasUnusedReservation: false,
      });
      if (!this.#queues.has(key)) void this.#pollWhileQueued(key, queue);
    });
  }

  /** Removes a caller that has acquired the lock, or no longer wants it. */
  leave(key: RecordKey, name: string): void {
    const queue = this.#queues.get(key);
    queue?.get(name)?.wake();
    queue?.delete(name);
  }

  /** The caller's create was rejected, so it keeps its queue position. */
  onRejected(key: RecordKey, name: string): void {
    const waiter = this.#queues.get(key)?.get(name);
    if (waiter) [waiter.hasUnusedReservation, waiter.seenUntilMs] = [false, this.#dependencies.clock.monotonicMs()];
  }

  /**
   * Gives the next waiter a reservation. Called as soon as a delete is queued, so that the waiter's
   * create is in transit during the delete's Paxos round.
   */
  reserveForNextWaiter(key: RecordKey): void {
    const { clock, reservations } = this.#dependencies;
    if (reservations.isKeyReserved(key)) return;
    for (const [name, waiter] of this.#queues.get(key) ?? []) {
      if (waiter.hasUnusedReservation) continue;
      waiter.hasUnusedReservation = true;
      // A waiter with no open request may be gone, so its reservation time counts from the end of its last request.
      // Several departed waiters thus delay the queue no longer than one does.
      const reservationMs = waiter.reservationMs - Math.max(0, clock.monotonicMs() - waiter.seenUntilMs);
      if (reservationMs <= 0) continue;
      reservations.grantImmediately(name, [key], reservationMs, () => this.reserveForNextWaiter(key));
      waiter.wake();
      return;
    }
  }

  /** Wakes all waiters. They then queue at another node. */
  stop(): void {
    for (const [key, queue] of this.#queues) for (const name of queue.keys()) this.leave(key, name);
  }

  async #pollWhileQueued(key: RecordKey, queue: Map<string, QueueEntry>): Promise<void> {
    const { clock, hotKeys } = this.#dependencies;
    this.#queues.set(key, queue);
    while (queue.size > 0) {
      // Keep the key hot, so that the lock's release is routed here, as is any request that might jump the queue.
      hotKeys.onLockAwaited(key);
      if (await this.#dependencies.isFree(key)) this.reserveForNextWaiter(key);
      await sleep(clock, POLL_MS);
      for (const [name, { seenUntilMs }] of queue)
        if (seenUntilMs + REQUEST_GAP_MS_MAX < clock.monotonicMs()) queue.delete(name);
    }
    this.#queues.delete(key);
  }
}
