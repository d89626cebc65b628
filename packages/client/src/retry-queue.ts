import { pause } from './patience.ts';

/** How long a call waits for each call ahead of it. An edge runtime may have dropped one, or one may itself wait for this call. */
const WAIT_PER_CALL_MS_MAX = 1_000;

/** Lets the calls of one client that have lost a race for a key try again one after the other, instead of racing each other again. */
export class RetryQueue {
  readonly #queues = new Map<string, Set<Promise<void>>>();

  /** Runs `work` after the earlier calls with this name, or once it has waited too long. */
  async run<Result>(name: string, signal: AbortSignal | undefined, work: () => Promise<Result>): Promise<Result> {
    const queue = this.#queues.get(name) ?? new Set();
    const [previous, waitMs] = [[...queue].at(-1), WAIT_PER_CALL_MS_MAX * queue.size];
    let leave = (): void => undefined;
    const own = new Promise<void>((resolve) => {
      leave = resolve;
    });
    this.#queues.set(name, queue.add(own));
    try {
      if (previous) {
        await untilSettled(previous, waitMs, signal);
        queue.delete(previous);
      }
      return await work();
    } finally {
      queue.delete(own);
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
