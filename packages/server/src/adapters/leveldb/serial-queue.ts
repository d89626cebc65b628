/** Runs asynchronous tasks one at a time, in the order of the calls. A task that fails does not stop the next one. */
export class SerialQueue {
  #lastTaskEnded: Promise<void> | undefined;

  /** Runs `work` after all earlier tasks, or immediately if there are none. `work` must not call `run` on the same queue. */
  run<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#lastTaskEnded ? this.#lastTaskEnded.then(work) : work();
    const clearIfLast = (): void => {
      if (this.#lastTaskEnded === taskEnded) this.#lastTaskEnded = undefined;
    };
    const taskEnded = result.then(clearIfLast, clearIfLast);
    this.#lastTaskEnded = taskEnded;
    return result;
  }
}
