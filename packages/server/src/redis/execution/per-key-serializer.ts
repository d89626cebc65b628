import type { WorkQueue } from '../../admission/time-slices.ts';

/** Runs tasks on the same key serially, and all others concurrently. */
export class PerKeySerializer {
  readonly #lastTaskByKey = new Map<string, Promise<unknown>>();

  /** `start` neither throws nor rejects. If it has to wait for other tasks, it is then called through `queue`. */
  run<Result>(
    keys: readonly string[],
    queue: WorkQueue,
    start: () => Result | Promise<Result>,
  ): Result | Promise<Result> {
    const lastTaskByKey = this.#lastTaskByKey;
    const isFree = lastTaskByKey.size === 0 || !keys.some((key) => lastTaskByKey.has(key));
    // Without the queue, all reads that waited for a write would run right after it, in a single turn of the event loop.
    const result = isFree
      ? start()
      : Promise.all(keys.flatMap((key) => lastTaskByKey.get(key) ?? [])).then(() => queue.call(start));
    if (!(result instanceof Promise)) return result;
    for (const key of keys) lastTaskByKey.set(key, result);
    void result.then(() => {
      for (const key of keys) if (lastTaskByKey.get(key) === result) lastTaskByKey.delete(key);
    });
    return result;
  }
}
