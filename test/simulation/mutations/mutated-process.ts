import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Finding } from './find-mutation.ts';
import type { MutatedCall } from './mutated-calls.ts';

/**
 * Runs code with a mutation applied, in a process of its own: Vitest loads modules without Node's hooks. One process serves
 * many calls, because it takes longer to start than most of them.
 */
export class MutatedProcess {
  readonly #process: ChildProcess = fork(fileURLToPath(new URL('mutated-calls.ts', import.meta.url)), {
    execArgv: [],
    serialization: 'advanced',
  });

  /** One call at a time. What the function returns must survive the way between two processes. */
  call<Result>(call: MutatedCall): Promise<Result> {
    return this.#ask(call);
  }

  find(mutation: string): Promise<Finding | undefined> {
    return this.#ask(mutation);
  }

  async #ask<Result>(call: MutatedCall | string): Promise<Result> {
    const stopped = new AbortController();
    const onExit = (code: number | null): void => stopped.abort(new Error(`the process stopped with code ${code}`));
    this.#process.once('exit', onExit);
    try {
      const answered = once(this.#process, 'message', { signal: stopped.signal });
      this.#process.send(call);
      const [{ result }] = await answered;
      return result;
    } catch (error) {
      throw stopped.signal.aborted ? stopped.signal.reason : error;
    } finally {
      this.#process.off('exit', onExit);
    }
  }

  stop(): void {
    this.#process.kill();
  }
}
