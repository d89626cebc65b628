import type { Coroutine } from '@meridian/core/base/coroutine';

/** For how long such work may hold up each turn of the event loop. Small requests get as much (request-queue.ts). */
export const TURN_MS = 2;

/** The system copies so many bytes to sockets in about that time. Further answers are written in the next turn. */
export const TURN_WRITTEN_BYTES = 4 * 1024 * 1024;

/** Does a step, and returns whether it was the last. It never throws. */
type Slice = () => boolean;

const waiting: Slice[] = [];

/**
 * Does work on large data. What is not finished at its first pause goes on in later turns of the event loop, alternately with other such
 * work, so that requests in between are answered.
 */
export function inTimeSlices<Result>(work: Coroutine<Result>): Result | Promise<Result> {
  const first = work.next();
  return first.done ? first.value : runDeferred(work, wait);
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
/** When the time ends for work that begins at once in this turn of the event loop. `undefined` until there is such work. */
let immediateUntilMs: number | undefined;

function wait(step: Slice): void {
  waiting.push(step);
  scheduleTurn();
}

function scheduleTurn(): void {
  if (!isTurnDue) setImmediate(doTurn);
  isTurnDue = true;
}

function doTurn(): void {
  isTurnDue = false;
  const untilMs = performance.now() + TURN_MS;
  while (waiting.length > 0) {
    const step = waiting.shift() as Slice;
    if (!step()) waiting.push(step);
    if (performance.now() >= untilMs) break;
  }
  immediateUntilMs = undefined;
  if (waiting.length > 0) scheduleTurn();
}

function hasTime(): boolean {
  const nowMs = performance.now();
  immediateUntilMs ??= nowMs + TURN_MS;
  scheduleTurn();
  return nowMs < immediateUntilMs;
}

/** A task whose steps have taken more than `msMax` together fails with this error. */
interface TaskLimit {
  readonly msMax: number;
  readonly error: () => Error;
}

/**
 * The work of one client. Unlike with `inTimeSlices`, even its first step waits if this turn of the event loop has no time left, so hundreds of
 * short tasks hold up nobody either. Its tasks run one after another, and together get the share of one.
 */
export class WorkQueue {
  readonly #tasks: Slice[] = [];
  readonly #limit: TaskLimit | undefined;
  readonly #onIdle: (() => void) | undefined;

  /** `onIdle` is called when the last task that had to wait has ended. */
  constructor(limit?: TaskLimit, onIdle?: () => void) {
    this.#limit = limit;
    this.#onIdle = onIdle;
  }

  get isBusy(): boolean {
    return this.#tasks.length > 0;
  }

  /** Returns, or throws, without a promise if there is time for all steps now. */
  run<Result>(work: Coroutine<Result | Promise<Result>>): Result | Promise<Result> {
    while (!this.isBusy && hasTime()) {
      const next = work.next();
      if (next.done) return next.value;
    }
    return runDeferred(this.#limit ? limited(work, this.#limit) : work, this.#enqueue) as Promise<Result>;
  }

  /** The same for a task of one step. */
  call<Result>(task: () => Result | Promise<Result>): Result | Promise<Result> {
    if (!this.isBusy && hasTime()) return task();
    return runDeferred({ next: () => ({ done: true, value: task() }) }, this.#enqueue) as Promise<Result>;
  }

  readonly #enqueue = (task: Slice): void => {
    if (this.#tasks.push(task) === 1) wait(this.#step);
  };

  readonly #step: Slice = () => {
    if (this.#tasks[0]?.()) this.#tasks.shift();
    if (this.isBusy) return false;
    this.#onIdle?.();
    return true;
  };
}

function limited<Result>(work: Coroutine<Result>, { msMax, error }: TaskLimit): Pick<Coroutine<Result>, 'next'> {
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
