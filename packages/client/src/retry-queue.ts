import { pause } from './patience.ts';

/** The maximum wait per call ahead in the queue. An edge runtime may have dropped that call, or it may itself be waiting for this call. */
const WAIT_PER_CALL_MS_MAX = 1_000;

/** Serializes the retries of a client's calls that lost a race for a key, so that they do not race each other again. */
export class RetryQueue {
  readonly #queues = new Map<string, Set<Promise<void>>>();

  /** Runs `work` after the earlier calls with this name, or once the wait times out. */
  async run<Result>(name: string, signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(name) ?? new Set();
    const [previous, waitMs] = [[...queue].at(-1), WAIT_PER_CALL_MS_MAX * queue.size];
    let leave = (): void => undefined;
    const finished = new Promise<void>((resolve) => {
      leave = resolve;
    });
    this.#queues.set(name, queue.add(finished));
    try {
      if (previous) {
        await untilSettled(previous, waitMs, signal);
        queue.delete(previous);
      }
      return await work();
    } finally {
      queue.delete(finished);
      if (queue.size === 0 && this.#queues.get(name) === queue) this.#queues.delete(name);
      leave();
    }
  }
}

async function untilSettled(previous: Promise<void>, waitMs: number, signal: AbortSignal | undefined): Promise<void> {
  signal?.throwIfAborted();
  const ending = new AbortController();
  const end = (): void => ending.abort();
  signal?.addEventListener('abort', end);
  void previous.then(end);
  await pause(waitMs, ending.signal).catch(() => undefined);
  signal?.removeEventListener('abort', end);
  signal?.throwIfAborted();
}
