import { setImmediate as nextLoopIteration } from 'node:timers/promises';
import { NEEDS_DEDICATED_THREAD, type ScriptOutcome, type ScriptRun } from './runs.ts';
import { Thread } from './thread.ts';

// A *short run* executes a Lua script speculatively: it uses predicted replies to its Redis commands instead of waiting
// for them, so many clients can share one thread. A run's *owner* is the client that sent the script.
// The outcome `NEEDS_DEDICATED_THREAD` tells the caller to run the script on a thread of its own instead.

/**
 * The interval of the watchdog. A run that is in progress at two checks in a row counts as stuck in a C function, such
 * as pattern matching, where Lua's instruction limit does not apply. The thread is then terminated.
 */
const WATCHDOG_INTERVAL_MS = 50;
/**
 * After a run got stuck, all scripts of its owner go to dedicated threads for this long. The ban is temporary, because an overloaded
 * machine can make any run look stuck.
 */
const BAN_MS = 10_000;
/** Limits the runs in a batch, because the outcome of the first run is sent back only after the last run has ended. */
const BATCH_MAX = 128;

interface WaitingRun {
  readonly run: ScriptRun;
  readonly owner: object;
  readonly resolve: (outcome: ScriptOutcome) => void;
  readonly reject: (error: unknown) => void;
}

/** Executes the short runs of all clients in one shared thread. That thread gets the runs in batches, and never waits for a reply. */
export class ShortRuns {
  #thread: Thread | undefined;
  #waiting: WaitingRun[] = [];
  #isDraining = false;
  #isClosed = false;
  /** For each owner whose run got stuck, the time at which the ban ends. */
  readonly #bannedUntilMs = new WeakMap<object, number>();

  run(run: ScriptRun, owner: object): Promise<ScriptOutcome> {
    if (!this.#isDraining) void this.#drainQueue();
    return new Promise((resolve, reject) => this.#waiting.push({ run, owner, resolve, reject }));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#thread?.terminate();
  }

  async #drainQueue(): Promise<void> {
    this.#isDraining = true;
    // A message to the thread costs more than a run, so all runs from one event loop iteration are batched into one message.
    for (await nextLoopIteration(); this.#waiting.length > 0; await nextLoopIteration()) {
      const batch: WaitingRun[] = [];
      const nowMs = performance.now();
      for (const waiting of this.#waiting.splice(0, BATCH_MAX))
        if (this.#isClosed || (this.#bannedUntilMs.get(waiting.owner) ?? 0) > nowMs)
          waiting.resolve(NEEDS_DEDICATED_THREAD);
        else batch.push(waiting);
      try {
        if (batch.length > 0) await this.#runBatch(batch);
      } catch (error) {
        for (const { reject } of batch) reject(error);
      }
    }
    this.#isDraining = false;
  }

  async #runBatch(batch: readonly WaitingRun[]): Promise<void> {
    if (!this.#thread || this.#thread.isTerminated) {
      this.#thread = new Thread();
      await this.#thread.ready;
    }
    const thread = this.#thread;
    let positionAtLastCheck = 0;
    const watchdog = setInterval(() => {
      // `runningPosition` is the current run's position in the batch, counted from 1, or 0 between runs.
      const { runningPosition } = thread;
      const stuckRun = runningPosition === positionAtLastCheck && batch[runningPosition - 1];
      positionAtLastCheck = runningPosition;
      if (!stuckRun) return;
      this.#bannedUntilMs.set(stuckRun.owner, performance.now() + BAN_MS);
      void thread.terminate();
    }, WATCHDOG_INTERVAL_MS);
    try {
      const outcomes = (await thread.sendAndWait(['short', ...batch.map(({ run }) => run)])) ?? [];
      for (const [at, outcome] of outcomes.entries()) batch[at]?.resolve(outcome);
      // The thread returns early if the batch has used up its time slice, and returns nothing if it was terminated.
      // A speculative run has no side effects, so the runs without an outcome can safely be retried.
      if (outcomes.length < batch.length)
        this.#requeue(batch.slice(outcomes.length), batch[outcomes.length - 1]?.owner);
    } finally {
      clearInterval(watchdog);
    }
  }

  /** Queues unfinished runs again. The runs of `slowOwner`, whose run used up the batch's time, move to the back. */
  #requeue(unfinishedRuns: readonly WaitingRun[], slowOwner: object | undefined): void {
    const all = [...unfinishedRuns, ...this.#waiting];
    this.#waiting = [
      ...all.filter(({ owner }) => owner !== slowOwner),
      ...all.filter(({ owner }) => owner === slowOwner),
    ];
  }
}
