import type { ScriptHost, ScriptRunResult } from '../../ports/scripts.ts';
import type { ScriptRun } from './runs.ts';
import { Thread } from './thread.ts';

// Short Lua scripts share one worker thread (`short-runs.ts`). This file runs the scripts that are too long for it,
// each on a dedicated thread. A script's *owner* is the client that sent it. A *slot* is the right to use a thread.

/** The usual limit of threads in use. Each thread takes about 15 MB, and up to 64 MiB more for its script. */
export const LONG_THREADS_MAX = 4;
/** Threads beyond the usual limit. Only a script whose namespace has no thread yet may use one. */
export const SPARE_THREADS = 2;
/** A thread is terminated once it has been idle for this long. */
const IDLE_MS = 30_000;

/** The result of a script that got no thread. */
const BUSY: ScriptRunResult = { kind: 'stopped', limit: 'busy' };

interface WaitingScript extends Pick<ScriptHost, 'owner' | 'namespace'> {
  /** Ends the wait. `hasSlot` is false if it has timed out. */
  readonly enter: (hasSlot: boolean) => void;
}

/** A thread pool for scripts that need a dedicated thread. Each owner gets one thread at a time, so that no client can take them all. */
export class LongRuns {
  readonly #threads = new Set<Thread>();
  readonly #idleTimers = new Map<Thread, NodeJS.Timeout>();
  /** The owners that have a thread, with their namespaces. */
  readonly #owners = new Map<object, string | undefined>();
  readonly #waiting = new Set<WaitingScript>();
  #isClosed = false;

  async run(run: ScriptRun, host: ScriptHost): Promise<ScriptRunResult> {
    if (!(await this.#acquireSlot(host))) return BUSY;
    try {
      return this.#isClosed ? BUSY : await this.#runOn(this.#takeThread(), run, host);
    } finally {
      this.#owners.delete(host.owner);
      this.#admitWaitingScripts();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#threads].map((thread) => this.#terminate(thread)));
  }

  /**
   * Waits until the owner may use a thread. Gives up with `false` after twice `msMax`, the time limit of a script. That
   * outlasts all scripts that are running now, so the wait times out only if other scripts are queued ahead.
   */
  #acquireSlot({ owner, namespace, msMax }: ScriptHost): Promise<boolean> {
    return new Promise((resolve) => {
      const enter = (hasSlot: boolean): void => {
        clearTimeout(timeout);
        this.#waiting.delete(waiting);
        resolve(hasSlot);
      };
      const [waiting, timeout] = [{ owner, namespace, enter }, setTimeout(enter, 2 * msMax, false)];
      this.#waiting.add(waiting);
      this.#admitWaitingScripts();
    });
  }

  #admitWaitingScripts(): void {
    for (const { owner, namespace, enter } of this.#waiting) {
      const spareThreads = [...this.#owners.values()].includes(namespace) ? 0 : SPARE_THREADS;
      if (this.#owners.has(owner) || this.#owners.size >= LONG_THREADS_MAX + spareThreads) continue;
      this.#owners.set(owner, namespace);
      enter(true);
    }
  }

  #takeThread(): Thread {
    const [thread = new Thread()] = this.#idleTimers.keys();
    clearTimeout(this.#idleTimers.get(thread));
    this.#idleTimers.delete(thread);
    this.#threads.add(thread);
    return thread;
  }

  async #runOn(thread: Thread, run: ScriptRun, host: ScriptHost): Promise<ScriptRunResult> {
    let timeout: NodeJS.Timeout | undefined;
    try {
      await thread.ready;
      timeout = setTimeout(() => void this.#terminate(thread), host.msMax);
      // Each message from the thread is a list of one outcome, `[calls, end]`. Either `calls[0]` is the script's next
      // Redis command, with the RESP version for its reply, or `end` says how the script ended. There is no message if
      // the thread was terminated.
      let outcome = (await thread.sendAndWait(['long', run]))?.[0];
      for (let call = outcome?.[0][0]; call; call = outcome?.[0][0]) {
        const [words, protocol] = call;
        let reply: string;
        try {
          reply = await host.call(words, protocol);
        } catch (thrown) {
          // An empty reply abandons the script and lets the thread be reused, which is much faster than starting a new thread.
          if (await thread.sendAndWait('')) this.#returnToPool(thread);
          throw thrown;
        }
        outcome = (await thread.sendAndWait(reply))?.[0];
      }
      if (!outcome) return this.#isClosed ? BUSY : { kind: 'stopped', limit: 'time' };
      this.#returnToPool(thread);
      return outcome[1] as ScriptRunResult;
    } finally {
      clearTimeout(timeout);
      if (!this.#idleTimers.has(thread)) void this.#terminate(thread);
    }
  }

  #returnToPool(thread: Thread): void {
    if (thread.isTerminated) return;
    this.#idleTimers.set(
      thread,
      setTimeout(() => void this.#terminate(thread), IDLE_MS),
    );
  }

  #terminate(thread: Thread): Promise<void> {
    clearTimeout(this.#idleTimers.get(thread));
    this.#idleTimers.delete(thread);
    this.#threads.delete(thread);
    return thread.terminate();
  }
}
