/** The pause after a step is this many times as long as the step took, so that requests get most of the time. */
const PAUSE_FACTOR = 9;
const PAUSE_MS_MIN = 10;

/** Runs background work in small steps, one at a time, with a pause after each. */
export class BackgroundSteps {
  /** Does one step of the work, and resolves with whether there is more to do. */
  readonly #step: () => Promise<boolean>;
  #running: Promise<void> | undefined;
  #isStopped = false;
  #endPause: () => void = () => undefined;

  constructor(step: () => Promise<boolean>) {
    this.#step = step;
  }

  /** Starts the work unless it is already in progress. The work ends when there is nothing more to do, or when a step fails. */
  start(): void {
    if (this.#isStopped) return;
    this.#running ??= this.#run().then(
      () => this.#end(),
      () => this.#end(),
    );
  }

  #end(): void {
    this.#running = undefined;
  }

  async #run(): Promise<void> {
    for (;;) {
      const startedAtMs = performance.now();
      if (!(await this.#step()) || this.#isStopped) return;
      await this.#pause(Math.max(PAUSE_MS_MIN, PAUSE_FACTOR * (performance.now() - startedAtMs)));
      if (this.#isStopped) return;
    }
  }

  #pause(delayMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, delayMs);
      this.#endPause = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  /** Stops the work permanently. Resolves once the current step has finished. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#endPause();
    await this.#running;
  }
}
