import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Kind, Outcome } from '../kinds.ts';

/** Several times what the largest run needs. A run that leaks then ends its thread, and not the whole soak. */
const HEAP_MB_MAX = 2_048;

/** Runs one seed at a time in a thread, because only a thread or a process can be stopped in an endless loop. */
export class SeedThread {
  #worker: Worker | undefined;

  /**
   * Returns what the seed has counted, and how it failed. To throw, to run out of memory and to take longer than `limitMs` are
   * failures too. The next seed then gets a new thread.
   */
  async run(kind: Kind, seed: number, limitMs: number): Promise<Outcome & { readonly failure?: string }> {
    this.#worker ??= new Worker(new URL('thread-main.ts', import.meta.url), {
      execArgv: [],
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX },
    });
    const late = new AbortController();
    const timer = setTimeout(() => late.abort(), limitMs);
    try {
      this.#worker.postMessage([kind, seed]);
      const [outcome] = await once(this.#worker, 'message', { signal: late.signal });
      return outcome;
    } catch (error) {
      await this.stop();
      if (late.signal.aborted) return { failure: `it has not ended after ${limitMs / 1000} s` };
      return { failure: `it throws ${error instanceof Error ? error.stack : String(error)}` };
    } finally {
      clearTimeout(timer);
    }
  }

  async stop(): Promise<void> {
    const worker = this.#worker;
    this.#worker = undefined;
    await worker?.terminate();
  }
}
