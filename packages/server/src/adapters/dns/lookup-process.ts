import { type ChildProcess, spawn } from 'node:child_process';
import { getDefaultResultOrder } from 'node:dns';
import type { Addresses, Lookup, LookupQuery } from './resolver.ts';

/** The child's thread pool size. Node uses half of the pool for DNS lookups, so 64 lookups can hang at the same time. */
const THREADS = 128;
/**
 * A child process accepts lookups for this long. It must then exit, because it may have inherited
 * LevelDB's open files, which keeps their disk space in use.
 */
const LIFETIME_MS = 60_000;

/** The child's script. It kills itself on disconnect, because a normal exit would wait for hung lookups. */
const PROGRAM = `
process.on('message', ({ id, host, ...options }) =>
  require('node:dns').lookup(host, { ...options, all: true }, (error, addresses) =>
    process.send({ id, addresses, error: error && { ...error, message: error.message } }, () => {})));
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));`;

interface LookupResponse {
  readonly id: number;
  readonly addresses: Addresses;
  readonly error: { readonly message: string; readonly code: string } | null;
}

/**
 * Resolves host names in a child process, which has its own thread pool and is started on demand.
 * Falls back to `fallback` if the process cannot be started or is killed.
 */
export function lookupInChildProcess(fallback: Lookup, lifetimeMs = LIFETIME_MS): Lookup {
  let child: LookupProcess | undefined;
  const ask = async (query: LookupQuery): Promise<LookupResponse | undefined> => {
    if (!child?.takesLookups) child = new LookupProcess(lifetimeMs);
    return child.ask(query);
  };
  return async (query) => {
    const response = await ask(query).catch(() => undefined);
    if (!response) return fallback(query);
    if (response.error) throw Object.assign(new Error(), response.error);
    return response.addresses;
  };
}

class LookupProcess {
  takesLookups = true;
  readonly #process: ChildProcess;
  readonly #waiting = new Map<number, (response: LookupResponse | undefined) => void>();
  #nextId = 0;

  constructor(lifetimeMs: number) {
    this.#process = spawn(process.execPath, ['--eval', PROGRAM], {
      stdio: ['ignore', 'ignore', 'ignore', 'ipc'],
      env: { ...process.env, NODE_OPTIONS: '', UV_THREADPOOL_SIZE: String(THREADS) },
    });
    this.#process.on('message', (response: LookupResponse) => this.#settle(response.id, response));
    for (const end of ['error', 'exit']) this.#process.on(end, () => this.#fail());
    this.#process.unref();
    setTimeout(() => {
      this.takesLookups = false;
      this.#endIfDone();
    }, lifetimeMs).unref();
  }

  /** Resolves with `undefined` if the process has failed. */
  ask(query: LookupQuery): Promise<LookupResponse | undefined> {
    return new Promise((resolve) => {
      const id = this.#nextId++;
      this.#waiting.set(id, resolve);
      // A lookup that hangs must not keep a stopped node alive.
      this.#process.channel?.unref();
      this.#process.send({ id, ...query, order: getDefaultResultOrder() });
    });
  }

  #settle(id: number, response: LookupResponse | undefined): void {
    this.#waiting.get(id)?.(response);
    this.#waiting.delete(id);
    this.#endIfDone();
  }

  #fail(): void {
    this.takesLookups = false;
    for (const id of this.#waiting.keys()) this.#settle(id, undefined);
  }

  #endIfDone(): void {
    if (!this.takesLookups && this.#waiting.size === 0 && this.#process.connected) this.#process.disconnect();
  }
}
