import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { eventually } from '../support/eventually.ts';
import { MissingError } from '../support/missing-error.ts';
import { toolsEnvironment } from './tools.ts';

/** A process in a group of its own, and what it has printed so far. */
export class Running {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #name: string;
  readonly #closed: Promise<unknown>;
  stdout = '';
  stderr = '';

  constructor([program = '', ...args]: readonly string[], env: NodeJS.ProcessEnv, cwd?: string) {
    this.#name = args.at(-1) ?? program;
    this.#child = spawn(program, args, { env, cwd, detached: true });
    this.#child.stdout.setEncoding('utf8').on('data', (text) => {
      this.stdout += text;
    });
    this.#child.stderr.setEncoding('utf8').on('data', (text) => {
      this.stderr += text;
    });
    this.#closed = once(this.#child, 'close');
  }

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** Closes its input, and waits for its end. */
  async ended(): Promise<void> {
    this.#child.stdin.end();
    await this.#closed;
  }

  /** @throws Error with all that it has printed, if it fails */
  async output(): Promise<string> {
    await this.ended();
    const code = this.#child.exitCode;
    if (code !== 0) throw new Error(`${this.#name}\nended with ${code}:\n${this.stdout}${this.stderr}`);
    return this.stdout.trim();
  }

  /** Presses Ctrl-C, and waits for its end. */
  async interrupt(): Promise<void> {
    if (this.#child.pid && !this.hasEnded) process.kill(-this.#child.pid, 'SIGINT');
    await this.ended();
  }
}

/**
 * Starts a daemon under `isolate.sh`, and waits until `isUp` says so. Both give the id of the process that has made the namespaces.
 * @throws MissingError if this machine does not let the daemon run
 */
export async function isolated(command: readonly string[], isUp: (pid: number) => Promise<boolean>) {
  const daemon = new Running(['bash', join(import.meta.dirname, 'isolate.sh'), ...command], toolsEnvironment());
  const pid = () => Number(daemon.stdout);
  await eventually(async () => daemon.hasEnded || (pid() > 0 && isUp(pid())), { what: `the start of ${command[0]}` });
  if (daemon.hasEnded) throw new MissingError(`${command[0]} cannot run here: ${daemon.stderr.slice(-500)}`);
  return { pid: pid(), stop: () => daemon.ended() };
}
