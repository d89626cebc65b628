import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream, rmSync, type WriteStream, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

export interface SupervisedProcessOptions {
  /** The name of the node or cache server, which also names its log and pid file. */
  readonly node: string;
  /** The directory for the process's log and pid file. */
  readonly demoDirectory: string;
  /** The executable and its arguments. */
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly onLine: (line: string) => void;
  /** Called if the process exits before `stop`. It is restarted after `RESTART_DELAY_MS`. */
  readonly onUnexpectedExit: (how: string) => void;
  readonly onRestart: (pid: number | undefined) => void;
}

export const RESTART_DELAY_MS = 3_000;
/** How long a node may take to stop before it is killed. */
const STOP_MS = 10_000;
/** Part of the line that a node logs once it is serving requests. */
const READY = '"msg":"ready"';

/**
 * Runs one node of the demo, or the demo's Redis cache server, in a child process, and restarts the child if it exits
 * before `stop`. The child never outlives the demo, even if the demo is killed: a node stops when its IPC channel
 * closes, and the cache server when its standard input closes. The child has its own process group, so that Ctrl-C
 * reaches only the demo, which then stops its children.
 */
export class SupervisedProcess {
  readonly #options: SupervisedProcessOptions;
  readonly #log: WriteStream;
  readonly #pidFile: string;
  #child: ChildProcess | undefined;
  #restartTimer: NodeJS.Timeout | undefined;
  #isStopping = false;
  #wakeWaiter: () => void = () => {};
  /** How many times the process has exited before `stop`. */
  unexpectedExitCount = 0;
  /** The last line of the process's output, which explains a failed start. */
  lastLine = '';

  constructor(options: SupervisedProcessOptions) {
    this.#options = options;
    this.#log = createWriteStream(join(options.demoDirectory, `${options.node}.log`), { flags: 'a' });
    // Ignore write errors, so that the demo keeps running if the log cannot be written.
    this.#log.on('error', () => {});
    this.#pidFile = join(options.demoDirectory, `${options.node}.pid`);
  }

  get node(): string {
    return this.#options.node;
  }

  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /**
   * Resolves when the node logs that it is ready, when it exits, or after `waitMs`. The timeout is needed because some
   * log levels hide the "ready" line.
   */
  waitForReadyOrExit(waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, waitMs);
      this.#wakeWaiter = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  start(): void {
    const [executable = '', ...args] = this.#options.command;
    const child = spawn(executable, args, {
      // The child detects that the demo has exited when its IPC channel (a node) or stdin (the cache server) closes.
      stdio: ['pipe', 'pipe', 'pipe', 'ipc'],
      env: { ...this.#options.env },
      detached: true,
    });
    this.#child = child;
    if (child.pid !== undefined) writeFileSync(this.#pidFile, `${child.pid}\n`);
    for (const stream of [child.stdout, child.stderr]) {
      if (stream) createInterface({ input: stream }).on('line', (line) => this.#handleLine(line));
    }
    // `close` fires once all output has been read, and `error` if the process could not start.
    let hasEnded = false;
    const onEnd = (how: string) => {
      if (hasEnded) return;
      hasEnded = true;
      this.#handleEnd(how);
    };
    child.once('error', (error) => onEnd(error.message));
    child.once('close', (code, signal) => onEnd(signal === null ? `exit code ${code}` : signal));
  }

  #handleLine(line: string): void {
    this.#log.write(`${line}\n`);
    if (line.trim() !== '') this.lastLine = line;
    this.#options.onLine(line);
    if (line.includes(READY)) this.#wakeWaiter();
  }

  #handleEnd(how: string): void {
    this.#child = undefined;
    rmSync(this.#pidFile, { force: true });
    if (this.#isStopping) return;
    this.unexpectedExitCount++;
    this.#wakeWaiter();
    this.#options.onUnexpectedExit(how);
    this.#restartTimer = setTimeout(() => {
      this.start();
      this.#options.onRestart(this.pid);
    }, RESTART_DELAY_MS);
  }

  /** Asks the process to stop, and kills it after `STOP_MS`. Resolves when it has exited. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    clearTimeout(this.#restartTimer);
    const child = this.#child;
    if (child) {
      const gone = new Promise<void>((resolve) => child.once('close', () => resolve()));
      // SIGINT stops a node at once. After SIGTERM, it would keep serving until load balancers had time to react.
      child.kill('SIGINT');
      // A paused process reacts only to SIGKILL.
      const killer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
      await gone;
      clearTimeout(killer);
    }
    this.#log.end();
  }

  kill(): void {
    this.#isStopping = true;
    clearTimeout(this.#restartTimer);
    this.#child?.kill('SIGKILL');
  }
}
