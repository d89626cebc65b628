import { jitteredBackoffMs } from '@meridian/core/base/backoff';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import { type FailureKind, PostgresFailure } from './failures.ts';
import { PAUSE_MS_MAX, PAUSE_MS_MIN } from './settings.ts';

/** `undone`: the server rolled the statement back. `lost`: the connection is no longer usable. */
const TEMPORARY: ReadonlySet<FailureKind> = new Set(['undone', 'lost']);

export interface RetriesOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** No new attempt starts later than this many milliseconds after the first. */
  readonly withinMs: number;
}

/** Retries operations after transient failures, with exponential backoff. */
export class Retries {
  readonly #options: RetriesOptions;
  /** One function per backoff in progress, which ends that backoff early. */
  readonly #pauses = new Set<() => void>();
  #isStopped = false;

  constructor(options: RetriesOptions) {
    this.#options = options;
  }

  /** Rejects with the first permanent failure, or with the last failure before the deadline. */
  async run<Result>(attempt: () => Promise<Result>, onRetry: () => void = () => undefined): Promise<Result> {
    const { clock, random, withinMs } = this.#options;
    const deadlineMs = clock.monotonicMs() + withinMs;
    for (let failures = 0; ; failures++) {
      try {
        return await attempt();
      } catch (error) {
        if (!(error instanceof PostgresFailure) || !TEMPORARY.has(error.kind) || this.#isStopped) throw error;
        const pauseMs = jitteredBackoffMs(failures, PAUSE_MS_MIN, PAUSE_MS_MAX, random);
        if (clock.monotonicMs() + pauseMs >= deadlineMs) throw error;
        await this.#pause(pauseMs);
        onRetry();
      }
    }
  }

  /** Stops retrying. Attempts in progress are not retried. */
  stop(): void {
    this.#isStopped = true;
    for (const wake of this.#pauses) wake();
  }

  #pause(pauseMs: number): Promise<void> {
    return new Promise((resolve) => {
      const wake = () => {
        cancel();
        this.#pauses.delete(wake);
        resolve();
      };
      const cancel = this.#options.clock.timer(pauseMs, wake);
      this.#pauses.add(wake);
    });
  }
}
