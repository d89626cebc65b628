// A per-key queue for the retries of `update`. If ten concurrent calls of one client update the same key, nine may lose
// the race. Those nine then retry one at a time, so that they do not race each other again.

import { pause } from '../runtime/timers.ts';

/**
 * The maximum wait per earlier call in the queue. An earlier call may never finish: an edge runtime may have dropped
 * it, or its callback may be waiting for the later call.
 */
const WAIT_PER_CALL_MS_MAX = 1_000;

export class RetryQueue {
  /** Per key, in arrival order, a promise for each queued or running call, which resolves when that call ends. */
  readonly #queues = new Map<string, Set<Promise<void>>>();

  /** Runs `work` after the earlier calls with this `name`, which identifies the key, or once the wait times out. */
  async run<Result>(name: string, signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(name) ?? new Set();
    const [previous, waitMs] = [[...queue].at(-1), WAIT_PER_CALL_MS_MAX * queue.size];
    let markFinished = (): void => undefined;
    const finished = new Promise<void>((resolve) => {
      markFinished = resolve;
    });
    this.#queues.set(name, queue.add(finished));
    try {
      if (previous) {
        await waitForPreviousCall(previous, waitMs, signal);
        queue.delete(previous);
      }
      return await work();
    } finally {
      queue.delete(finished);
      if (queue.size === 0 && this.#queues.get(name) === queue) this.#queues.delete(name);
      markFinished();
    }
  }
}

async function waitForPreviousCall(
  previous: Promise<void>,
  waitMs: number,
  signal: AbortSignal | undefined,
): Promise<void> {
  signal?.throwIfAborted();
  const waitController = new AbortController();
  const end = (): void => waitController.abort();
  signal?.addEventListener('abort', end);
  void previous.then(end);
  await pause(waitMs, waitController.signal).catch(() => undefined);
  signal?.removeEventListener('abort', end);
  signal?.throwIfAborted();
}
