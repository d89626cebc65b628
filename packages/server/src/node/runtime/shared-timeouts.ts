import { appended } from '@meridian/core/base/appended';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Deadline } from './deadline.ts';

/** Work may time out early by this fraction of its timeout, so that it can share the timer of work that started just before. */
const EARLY_BY_MAX = 0.005;

interface SharedTimer {
  readonly atMs: number;
  /** One callback per piece of work, which rejects it on timeout. An entry is cleared when its work ends. */
  timeoutCallbacks: ((() => void) | undefined)[];
  readonly cancel: CancelTimer;
  /** How many pieces of work still use this timer. */
  runningCount: number;
}

/** Like `Deadline.race`, with one timer for all work whose deadlines are almost the same, such as the writes of a batch. */
export class SharedTimeouts {
  readonly #clock: Clock;
  #latest: SharedTimer | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  race<Result>(deadline: Deadline, work: Promise<Result>, timeoutError: () => Error): Promise<Result> {
    return new Promise((resolve, reject) => {
      const timer = this.#timerFor(deadline);
      const index = timer.timeoutCallbacks.length;
      timer.timeoutCallbacks = appended(timer.timeoutCallbacks, () => reject(timeoutError()));
      timer.runningCount += 1;
      work.then(
        (result) => {
          this.#leave(timer, index);
          resolve(result);
        },
        (error: unknown) => {
          this.#leave(timer, index);
          reject(error as Error);
        },
      );
    });
  }

  #timerFor(deadline: Deadline): SharedTimer {
    const { atMs, timeoutMs } = deadline;
    const latest = this.#latest;
    if (latest && latest.atMs <= atMs && atMs - latest.atMs <= EARLY_BY_MAX * timeoutMs) return latest;
    const fire = (): void => {
      if (this.#latest === timer) this.#latest = undefined;
      for (const fail of timer.timeoutCallbacks) fail?.();
    };
    const timer: SharedTimer = {
      atMs,
      timeoutCallbacks: [],
      cancel: this.#clock.timer(deadline.leftMs, fire),
      runningCount: 0,
    };
    this.#latest = timer;
    return timer;
  }

  #leave(timer: SharedTimer, index: number): void {
    timer.timeoutCallbacks[index] = undefined;
    if (--timer.runningCount > 0) return;
    timer.cancel();
    if (this.#latest === timer) this.#latest = undefined;
  }
}
