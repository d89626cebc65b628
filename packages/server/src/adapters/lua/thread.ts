import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads';
import type { ThreadData, ThreadRequest } from './lua-thread.ts';
import type { ScriptOutcome } from './runs.ts';

/** The worker threads' script. `bin/bundle-server.mjs` builds it next to the other files of the bundle. */
const PROGRAM = new URL(`./lua-thread.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`, import.meta.url);

/**
 * The main thread's handle to a worker thread that runs Lua scripts, one request at a time. A request is either a batch
 * of *short runs*, which never wait for replies to their Redis commands, or one *long run*, which blocks for each.
 */
export class Thread {
  /** Rejects if the thread cannot start. */
  readonly ready: Promise<unknown>;
  readonly #worker: Worker;
  readonly #port: MessagePort;
  /** Shared with the worker. See `runningPosition`. */
  readonly #running = new Int32Array(new SharedArrayBuffer(4));
  /** Shared with the worker. Set to 1 to wake a long run once the reply to its command has been posted. */
  readonly #replied = new Int32Array(new SharedArrayBuffer(4));
  #nextMessage = Promise.withResolvers<readonly ScriptOutcome[] | undefined>();
  #isEnded = false;

  constructor() {
    const { port1, port2 } = new MessageChannel();
    const workerData: ThreadData = { port: port2, running: this.#running, replied: this.#replied };
    this.ready = this.#nextMessage.promise;
    this.#port = port1.on('message', (outcomes: readonly ScriptOutcome[]) => this.#nextMessage.resolve(outcomes));
    this.#worker = new Worker(PROGRAM, { workerData, transferList: [port2] }).on('error', (error) => {
      this.#nextMessage.reject(error);
      void this.terminate();
    });
  }

  get isTerminated(): boolean {
    return this.#isEnded;
  }

  /** The position in the batch of the short run in progress, counted from 1, or 0 if no short run is in progress. */
  get runningPosition(): number {
    return Atomics.load(this.#running, 0);
  }

  /**
   * Sends the thread a batch of short runs, a long run, or the reply to a command of a long run, and waits for its next message. Resolves
   * with `undefined` if the thread is terminated first.
   */
  sendAndWait(request: ThreadRequest | string): Promise<readonly ScriptOutcome[] | undefined> {
    if (this.#isEnded) return Promise.resolve(undefined);
    this.#nextMessage = Promise.withResolvers();
    this.#port.postMessage(request);
    if (typeof request === 'string') {
      Atomics.store(this.#replied, 0, 1);
      Atomics.notify(this.#replied, 0);
    }
    return this.#nextMessage.promise;
  }

  /** Terminates the thread, even in the middle of a script. */
  async terminate(): Promise<void> {
    this.#isEnded = true;
    this.#nextMessage.resolve(undefined);
    this.#port.close();
    await this.#worker.terminate();
  }
}
