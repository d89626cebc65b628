import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '..', '..');
const DIRECTORY = join(ROOT, '.meridian');
/** Longer than the 10 s that a demo gives its nodes to stop. */
const STOP_MS = 12_000;

/**
 * Keeps track of the processes and the directory of a run, and cleans up when it ends, also after Ctrl-C or a timeout. The
 * directory is in the checkout, because the system's directory for temporary files may be in memory, where syncs cost
 * nothing.
 */
export class Session {
  readonly directory: string;
  readonly #running = new Set<ChildProcess>();
  #isClosed = false;

  constructor() {
    mkdirSync(DIRECTORY, { recursive: true });
    this.directory = mkdtempSync(join(DIRECTORY, 'bench-'));
  }

  /**
   * Starts a process in its own process group, so that Ctrl-C reaches only this process, which then stops the others.
   */
  start(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
    if (this.#isClosed) throw new Error('The run has ended.');
    const child = spawn(command, args, { env: environment(), ...options, detached: true });
    this.#running.add(child);
    child.once('close', () => this.#running.delete(child));
    child.once('error', () => this.#running.delete(child));
    return child;
  }

  /** Asks a process to stop, and kills it after `STOP_MS`. Resolves when it has ended. */
  async stop(child: ChildProcess): Promise<void> {
    if (!this.#running.has(child)) return;
    const gone = new Promise<void>((resolve) => {
      child.once('close', () => resolve());
    });
    child.kill('SIGTERM');
    const killer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
    await gone;
    clearTimeout(killer);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#running].map((child) => this.stop(child)));
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/**
 * The environment without Meridian's settings, so that these do not influence the result. Nodes must not reject requests when the
 * machine is busy with other work.
 */
export function environment(): NodeJS.ProcessEnv {
  const others = Object.entries(process.env).filter(([name]) => !name.startsWith('MERIDIAN_'));
  return { ...Object.fromEntries(others), MERIDIAN_QUEUE_MS_MAX: '0' };
}
