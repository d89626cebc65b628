import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { FLUSH_LIMITS, type FlushLimits } from '@meridian/server/adapters/leveldb/logged-database';

const CHILD = fileURLToPath(new URL('./store-child.ts', import.meta.url));

export type StoreCommand =
  /** Without a value, it removes the record. */
  | { readonly do: 'put'; readonly key: string; readonly value: string | null }
  | { readonly do: 'get'; readonly key: string }
  | { readonly do: 'look' }
  | { readonly do: 'update'; readonly each: number }
  | { readonly do: 'erase' }
  | { readonly do: 'leave-release' }
  | { readonly do: 'expire'; readonly rounds: number }
  | { readonly do: 'fill'; readonly path: string; readonly leaveBytes: number }
  | { readonly do: 'remove'; readonly path: string };

export interface StoreResponse {
  /** The result of the command, or the name of its error in `failure`. */
  readonly value?: unknown;
  readonly failure?: string;
  readonly message?: string;
  readonly tookMs: number;
}

export interface StoreProcessOptions {
  readonly path: string;
  readonly storeName?: string;
  readonly reserveBytes?: number;
  readonly limits?: FlushLimits;
  /** A command with arguments that runs the process, such as a tracer. */
  readonly under?: readonly string[];
}

/** Opens a store in a child process, which tests can trace, kill, or run with a full disk. */
export class StoreProcess {
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #waiting = new Map<number, (response: StoreResponse) => void>();
  readonly #acknowledged: string[] = [];
  readonly #exit: Promise<number | null>;
  readonly #opened: Promise<string>;
  #errors = '';
  #count = 0;
  /** Of the store's own process, which may run under another program. */
  #pid: number | undefined;

  constructor({ path, storeName = 'us-1', reserveBytes = 0, limits = FLUSH_LIMITS, under = [] }: StoreProcessOptions) {
    const self = [
      process.execPath,
      CHILD,
      path,
      storeName,
      ...[reserveBytes, limits.rowsMax, limits.segmentBytes].map(String),
    ];
    const [program = '', ...args] = [...under, ...self];
    // Use one thread for all writes, because the tracer counts calls by thread.
    const env = { ...process.env, UV_THREADPOOL_SIZE: '1' };
    this.#child = spawn(program, args, { env, stdio: ['pipe', 'pipe', 'pipe'] });
    this.#child.stdin.on('error', () => undefined);
    this.#child.stderr.on('data', (text) => {
      this.#errors += text;
    });
    this.#exit = new Promise((resolve) => this.#child.on('close', resolve));
    this.#opened = new Promise((resolve, reject) => {
      createInterface(this.#child.stdout).on('line', (line) => this.#handleLine(line, resolve));
      void this.#exit.then((code) => reject(new Error(`the store process ended with ${code}: ${this.#errors}`)));
    });
  }

  /** Resolves with `opened`, or with the error message. */
  get opened(): Promise<string> {
    return this.#opened;
  }

  /** What `update` has reported, as far as it has arrived here. See `makeUpdates`. */
  get acknowledged(): readonly string[] {
    return this.#acknowledged;
  }

  ask(command: StoreCommand): Promise<StoreResponse> {
    const id = ++this.#count;
    const response = new Promise<StoreResponse>((resolve, reject) => {
      this.#waiting.set(id, resolve);
      void this.#exit.then((code) => reject(new Error(`the store process ended with ${code}: ${this.#errors}`)));
    });
    this.#child.stdin.write(`${JSON.stringify({ id, ...command })}\n`);
    return response;
  }

  /** Sends SIGKILL, and waits for the end. If only a tracer was killed, the store would go on, and close in order. */
  async kill(): Promise<void> {
    const hasEnded = this.#child.exitCode !== null || this.#child.signalCode !== null;
    if (this.#pid === undefined) this.#child.kill('SIGKILL');
    else if (!hasEnded) process.kill(this.#pid, 'SIGKILL');
    await this.#exit;
  }

  /** Kills it while it makes updates, once so many were acknowledged. */
  async killUnderLoad(updates: number): Promise<void> {
    const before = this.#acknowledged.length;
    void this.ask({ do: 'update', each: 1_000_000 }).catch(() => undefined);
    while (this.#acknowledged.length < before + updates) await sleep(1);
    await this.kill();
  }

  /** Closes the store, and waits until the process ends. */
  async stop(): Promise<void> {
    this.#child.stdin.end();
    await this.#exit;
  }

  #handleLine(line: string, open: (text: string) => void): void {
    const message = JSON.parse(line) as Partial<Record<'opened' | 'wrote', string>> &
      Partial<Record<'id' | 'pid', number>> & { readonly answer?: StoreResponse };
    this.#pid ??= message.pid;
    if (message.opened !== undefined) open(message.opened);
    if (message.wrote !== undefined) this.#acknowledged.push(message.wrote);
    if (message.id !== undefined && message.answer) {
      this.#waiting.get(message.id)?.(message.answer);
      this.#waiting.delete(message.id);
    }
  }
}
