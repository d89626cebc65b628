/** Runs asynchronous tasks one at a time, in the order of the calls. A task that fails does not stop the next one. */
export class SerialQueue {
  #last: Promise<void> | undefined;

  /** Runs `work` after all earlier tasks, or immediately if there are none. `work` must not call `run` on the same queue. */
  run<Result>(work: () => Promise<Result>): Promise<Result> {
    const done = this.#last ? this.#last.then(work) : work();
    const end = (): void => {
      if (this.#last === ended) this.#last = undefined;
    };
    const ended = done.then(end, end);
    this.#last = ended;
    return done;
  }
}
