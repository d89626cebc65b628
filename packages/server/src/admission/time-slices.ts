// Time slicing: spreads work on large data over several turns (iterations) of the event loop, so that other requests are not blocked.

import type { Coroutine } from '@meridian/core/base/coroutine';

/** How long sliced work may block each event loop turn. Small requests get the same budget (`request-queue.ts`). */
export const TURN_MS = 2;

/** The kernel copies this many bytes to sockets in about `TURN_MS`. Further responses are written in the next turn. */
export const TURN_WRITTEN_BYTES = 4 * 1024 * 1024;

/** Runs one step, and returns whether it was the last. Never throws. */
type Slice = () => boolean;

const queuedSlices: Slice[] = [];

/**
 * Runs work on large data. If the work is unfinished at its first yield, it continues in later event loop
 * turns, round-robin with other such work, so that requests are served in between.
 */
export function inTimeSlices<Result>(work: Coroutine<Result>): Result | Promise<Result> {
  const first = work.next();
  return first.done ? first.value : runDeferred(work, enqueueSlice);
}

function runDeferred<Result>(work: Pick<Coroutine<Result>, 'next'>, enqueue: (step: Slice) => void): Promise<Result> {
  return new Promise((resolve, reject) =>
    enqueue(() => {
      try {
        const next = work.next();
        if (next.done) resolve(next.value);
        return next.done === true;
      } catch (error) {
        reject(error);
        return true;
      }
    }),
  );
}

let isTurnDue = false;
/** The deadline for work that starts immediately in this event loop turn. `undefined` until there is such work. */
let immediateUntilMs: number | undefined;

function enqueueSlice(step: Slice): void {
  queuedSlices.push(step);
  scheduleTurn();
}

function scheduleTurn(): void {
  if (!isTurnDue) setImmediate(runQueuedSlices);
  isTurnDue = true;
}

function runQueuedSlices(): void {
  isTurnDue = false;
  const untilMs = performance.now() + TURN_MS;
  while (queuedSlices.length > 0) {
    const step = queuedSlices.shift() as Slice;
    if (!step()) queuedSlices.push(step);
    if (performance.now() >= untilMs) break;
  }
  immediateUntilMs = undefined;
  if (queuedSlices.length > 0) scheduleTurn();
}

/**
 * Whether work may still start immediately in this turn. Also schedules `runQueuedSlices`, which resets that budget.
 */
function hasTime(): boolean {
  const nowMs = performance.now();
  immediateUntilMs ??= nowMs + TURN_MS;
  scheduleTurn();
  return nowMs < immediateUntilMs;
}

/** A task whose steps have taken more than `msMax` in total fails with `error`. */
interface TaskLimit {
  readonly msMax: number;
  readonly error: () => Error;
}

/**
 * The time-sliced work of one client. Unlike with `inTimeSlices`, even the first step is deferred if this
 * event loop turn has no time left, so hundreds of short tasks do not block other clients either. The
 * tasks run sequentially, and together get the time share of one task.
 */
export class WorkQueue {
  readonly #tasks: Slice[] = [];
  readonly #limit: TaskLimit | undefined;
  readonly #onIdle: (() => void) | undefined;

  /** `onIdle` is called when the last queued task has finished. */
  constructor(limit?: TaskLimit, onIdle?: () => void) {
    this.#limit = limit;
    this.#onIdle = onIdle;
  }

  get isBusy(): boolean {
    return this.#tasks.length > 0;
  }

  /** Returns or throws synchronously if there is time to run all steps immediately. */
  run<Result>(work: Coroutine<Result | Promise<Result>>): Result | Promise<Result> {
    while (!this.isBusy && hasTime()) {
      const next = work.next();
      if (next.done) return next.value;
    }
    return runDeferred(this.#limit ? withTimeLimit(work, this.#limit) : work, this.#enqueue) as Promise<Result>;
  }

  /** Like `run`, for a single-step task. */
  call<Result>(task: () => Result | Promise<Result>): Result | Promise<Result> {
    if (!this.isBusy && hasTime()) return task();
    return runDeferred({ next: () => ({ done: true, value: task() }) }, this.#enqueue) as Promise<Result>;
  }

  readonly #enqueue = (task: Slice): void => {
    if (this.#tasks.push(task) === 1) enqueueSlice(this.#step);
  };

  readonly #step: Slice = () => {
    if (this.#tasks[0]?.()) this.#tasks.shift();
    if (this.isBusy) return false;
    this.#onIdle?.();
    return true;
  };
}

function withTimeLimit<Result>(work: Coroutine<Result>, { msMax, error }: TaskLimit): Pick<Coroutine<Result>, 'next'> {
  let spentMs = 0;
  return {
    next: () => {
      if (spentMs > msMax) return work.throw(error());
      const startedAtMs = performance.now();
      const next = work.next();
      spentMs += performance.now() - startedAtMs;
      return next;
    },
  };
}
