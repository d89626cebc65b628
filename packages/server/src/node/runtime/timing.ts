// Helpers for asynchronous work: sleeps, timeouts, hedged attempts, time slicing, background work and bounded concurrency.

import type { Coroutine } from '@meridian/core/base/coroutine';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';

export function sleep(clock: Pick<Clock, 'timer'>, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.timer(ms, resolve));
}

/** Resolves once the event loop has done its other work, such as handling requests. */
export function yieldToOthers(clock: Pick<Clock, 'soon'>): Promise<void> {
  return new Promise((resolve) => clock.soon(resolve));
}

/**
 * Resolves with the result of `work`, or rejects with the error from `timeoutError` after `timeoutMs`. The work is not
 * cancelled.
 */
export function withTimeout<Result>(
  clock: Clock,
  timeoutMs: number,
  work: Promise<Result>,
  timeoutError: () => Error,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const cancelTimer = clock.timer(Math.max(0, timeoutMs), () => reject(timeoutError()));
    work.then(
      (result) => {
        cancelTimer();
        resolve(result);
      },
      (error: unknown) => {
        cancelTimer();
        reject(error as Error);
      },
    );
  });
}

const POLL_MS = 50;

/** Polls `isDone` until it is true, for at most `timeoutMs`. Returns its last result. */
export async function pollUntil(clock: Clock, timeoutMs: number, isDone: () => boolean): Promise<boolean> {
  const deadlineMs = clock.monotonicMs() + timeoutMs;
  while (!isDone() && clock.monotonicMs() < deadlineMs) await sleep(clock, POLL_MS);
  return isDone();
}

export interface HedgedAttempt<Result> {
  /** If this attempt has no result after this time, the next attempt starts as well. */
  readonly hedgeDelayMs: number;
  readonly run: () => Promise<Result>;
}

/**
 * Hedges several attempts, and resolves with the first success. The next attempt starts when one fails or exceeds its `hedgeDelayMs`, so it
 * must be safe to run them all. Rejects with the last failure when all have failed.
 */
export function firstSuccess<Result>(clock: Clock, attempts: readonly HedgedAttempt<Result>[]): Promise<Result> {
  return new Promise((resolve, reject) => {
    let startedCount = 0;
    let failed = 0;
    let isSettled = false;
    let cancelTimer = (): void => {};
    const startNext = (): void => {
      const attempt = attempts[startedCount];
      if (isSettled || !attempt) return;
      startedCount += 1;
      cancelTimer();
      cancelTimer = clock.timer(attempt.hedgeDelayMs, startNext);
      attempt.run().then(succeed, fail);
    };
    const succeed = (result: Result): void => {
      isSettled = true;
      cancelTimer();
      resolve(result);
    };
    const fail = (error: unknown): void => {
      failed += 1;
      if (failed === attempts.length) {
        isSettled = true;
        cancelTimer();
        reject(
          error instanceof Error
            ? error
            : new Error('all attempts of a request failed for an unknown reason; try again'),
        );
      } else {
        startNext();
      }
    };
    startNext();
  });
}

/** Pauses background work for as long as its last step took, which leaves half of the time to client requests. */
export function pauseForElapsedTime(clock: Clock, startedAtMs: number): Promise<void> {
  const tookMs = clock.monotonicMs() - startedAtMs;
  return sleep(clock, Math.max(1, tookMs));
}

/**
 * How long `inTimeSlices` runs before it yields to the event loop. The slice is short because a node
 * starts to reject requests once they have waited a few times this long.
 */
const TIME_SLICE_MS = 10;

/** Runs a long computation step by step, and yields to the event loop every `TIME_SLICE_MS` so that requests are served meanwhile. */
export async function inTimeSlices<Result>(clock: Clock, steps: Coroutine<Result>): Promise<Result> {
  for (let startedAtMs = clock.monotonicMs(); ;) {
    const step = steps.next();
    if (step.done) return step.value;
    if (clock.monotonicMs() - startedAtMs < TIME_SLICE_MS) continue;
    await yieldToOthers(clock);
    startedAtMs = clock.monotonicMs();
  }
}

/** Counts the consecutive failures of each kind of background work, separately for each logger. */
const failures = new WeakMap<Log, Map<string, number>>();

/**
 * Logs failures of work that nobody awaits. Of consecutive failures, only the 1st, 2nd, 4th, 8th and so on are logged, because work that
 * is retried constantly may fail for hours, for example on a full disk.
 */
export function inBackground(log: Log, what: string, work: Promise<unknown>): void {
  const counts = failures.get(log) ?? new Map<string, number>();
  failures.set(log, counts);
  work.then(
    () => counts.delete(what),
    (error: unknown) => {
      const times = (counts.get(what) ?? 0) + 1;
      counts.set(what, times);
      if (Number.isInteger(Math.log2(times)))
        log.warn(
          { event: 'job.failed', what, reason: (error as Error).message, times },
          'a background job failed; if this repeats, check meridian status',
        );
    },
  );
}

/** Rounds milliseconds to two decimals, for responses and logs. */
export function roundMs(ms: number): number {
  return Math.round(ms * 100) / 100;
}

/**
 * Processes up to `concurrency` items concurrently. After a failure, starts no further item, and throws once
 * the items in progress have finished.
 */
export async function inParallel<Item>(
  items: readonly Item[],
  concurrency: number,
  work: (item: Item) => Promise<void>,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    try {
      while (next < items.length) await work(items[next++] as Item);
    } finally {
      next = items.length;
    }
  };
  for (const outcome of await Promise.allSettled(Array.from({ length: Math.min(concurrency, items.length) }, worker)))
    if (outcome.status === 'rejected') throw outcome.reason;
}
