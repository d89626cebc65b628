import type { RecordKey } from '@meridian/core/base/ids';
import type { Clock } from '../../../ports/clock.ts';
import { RESERVATION_LIMITS } from '../../runtime/limits.ts';
import { sleep } from '../../runtime/timing.ts';
import type { HotKeys } from './hot-keys.ts';
import type { Reservations } from './reservations.ts';

/** How often a key with waiters is looked at. That finds an expiry, and a delete that did not come through this node. */
const POLL_MS = 250;
/** A waiter keeps its place for this long between two of its requests. */
const AWAY_MS_MAX = 2_000;
/** The time that a waiter has to take the lock, besides the round trip to its node. One that has died holds up the next for as long. */
const TAKE_MS = 500;

interface Dependencies {
  readonly clock: Clock;
  readonly turns: Reservations;
  readonly hotKeys: HotKeys;
  /** Whether the key seems to have no value. It never rejects. */
  isFree(key: RecordKey): Promise<boolean>;
}

interface QueueEntry {
  readonly reservationMs: number;
  /** Until when its request waits here, or when it was last heard of. */
  seenUntilMs: number;
  readonly wake: () => void;
  /** Whether it was given a turn, and has not used it yet. */
  isCalled: boolean;
}

/** Those who wait until a key has no value, in order to create it. A delete wakes only the one that has waited longest, and gives it a turn. */
export class LockWaiters {
  readonly #dependencies: Dependencies;
  /** For each key, the places by the names of their callers, in the order of arrival. */
  readonly #queues = new Map<RecordKey, Map<string, QueueEntry>>();

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /** Resolves when the caller has a turn, or after `waitMs`. `rttMs` is the round trip to its node. */
  wait(key: RecordKey, name: string, waitMs: number, rttMs: number): Promise<void> {
    const { clock, turns: reservations } = this.#dependencies;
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
        reservationMs: TAKE_MS + rttMs,
        seenUntilMs: clock.monotonicMs() + waitMs,
        wake,
        isCalled: false,
      });
      if (!this.#queues.has(key)) void this.#watch(key, queue);
    });
  }

  /** The caller has got the lock, or wants it no longer. */
  leave(key: RecordKey, name: string): void {
    const queue = this.#queues.get(key);
    queue?.get(name)?.wake();
    queue?.delete(name);
  }

  /** The caller's create was refused, so it keeps its place. */
  onRejected(key: RecordKey, name: string): void {
    const place = this.#queues.get(key)?.get(name);
    if (place) [place.isCalled, place.seenUntilMs] = [false, this.#dependencies.clock.monotonicMs()];
  }

  /** Called as soon as a delete is queued, so that the waiter's create travels during its round. */
  callNext(key: RecordKey): void {
    const { clock, turns: reservations } = this.#dependencies;
    if (reservations.isHeld(key)) return;
    for (const [name, place] of this.#queues.get(key) ?? []) {
      if (place.isCalled) continue;
      place.isCalled = true;
      // One that is between two requests has had its time since it left. So several that have gone hold up the line no longer than one.
      const reservationMs = place.reservationMs - Math.max(0, clock.monotonicMs() - place.seenUntilMs);
      if (reservationMs <= 0) continue;
      reservations.give(name, [key], reservationMs, () => this.callNext(key));
      place.wake();
      return;
    }
  }

  /** Wakes all waiters. They then line up at another node. */
  stop(): void {
    for (const [key, queue] of this.#queues) for (const name of queue.keys()) this.leave(key, name);
  }

  async #watch(key: RecordKey, queue: Map<string, QueueEntry>): Promise<void> {
    const { clock, hotKeys } = this.#dependencies;
    this.#queues.set(key, queue);
    while (queue.size > 0) {
      // So the release comes here, and so does anybody who might jump the line.
      hotKeys.onWaitedFor(key);
      if (await this.#dependencies.isFree(key)) this.callNext(key);
      await sleep(clock, POLL_MS);
      for (const [name, { seenUntilMs }] of queue)
        if (seenUntilMs + AWAY_MS_MAX < clock.monotonicMs()) queue.delete(name);
    }
    this.#queues.delete(key);
  }
}
