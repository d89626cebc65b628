// The client's HTTP connection pool in Node.js. It wraps undici's `Pool`, and replaces that when its connections are
// probably dead.

import type { SecureContext } from 'node:tls';
import type { Dispatcher, Pool as UndiciPool } from 'undici';
import { atEndOfEventLoopTurn } from '../runtime/event-loop.ts';
import { IDLE_MS_MAX } from './transport.ts';
import { newUndiciPool } from './undici.cjs';

/**
 * HTTP/1.1 only: a proxy may close an HTTP/2 connection with requests in flight, and undici does not report
 * which of them were processed. Timeouts are disabled because the client enforces its own. The build leaves out
 * HTTP/2 and Milo, undici's experimental parser.
 */
const SETTINGS = {
  allowH2: false,
  useMilo: false,
  keepAliveMaxTimeout: IDLE_MS_MAX,
  headersTimeout: 0,
  bodyTimeout: 0,
};
/** After this time without a request, the process may have been frozen, as serverless functions are. */
const MAY_BE_FROZEN_AFTER_MS = 1_000;

export interface Connections {
  dispatch(options: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): void;
}

let isInSandbox: boolean | undefined;

/**
 * Whether undici must neither keep a connection nor set a timer, because a test controls the globals.
 * - Before it reuses a connection, undici waits for `setImmediate`, which hangs under fake timers. Those of Vitest and
 *   Sinon have a `clock`.
 * - Jest runs each test file in a sandbox. A connection or timer that outlives the file would leak the whole sandbox.
 */
function isUnderTest(): boolean {
  isInSandbox ??= process.getBuiltinModule('node:vm').runInThisContext('globalThis') !== globalThis;
  return isInSandbox || 'clock' in setImmediate;
}

/**
 * The connection pool for one origin and one set of certificates, shared by all clients in the
 * process. Idle connections do not keep the process alive.
 */
export class Pool implements Connections {
  /** The number of clients that have used the pool and are not closed. */
  clientCount = 0;
  readonly #origin: string;
  readonly #settings: UndiciPool.Options;
  /** Created by the first request after each `close`. */
  #connections: UndiciPool | undefined;
  #fetch: unknown;
  #activityCounter = 0;
  /** When the pool was last used, by the wall clock, which also advances while the process is suspended. */
  #usedAtMs = 0;
  /** The requests that `#holdForEventLoopTurn` is holding. `undefined` while requests are sent immediately. */
  #delayedSends: (() => void)[] | undefined;

  constructor(origin: string, secureContext: SecureContext | undefined) {
    this.#origin = origin;
    this.#settings = { ...SETTINGS, ...(secureContext && { connect: { secureContext } }) };
  }

  /** Replaces the connections if the global `fetch` has changed, because msw intercepts only those that are opened under it. */
  useWith(globalFetch: unknown): void {
    if (globalFetch !== this.#fetch) void this.close();
    this.#fetch = globalFetch;
  }

  /** Sends each request on a new connection, which `reset` makes undici close after the response. */
  readonly singleUse: Connections = {
    dispatch: (options, handler) => {
      const connection = newUndiciPool(this.#origin, {
        ...this.#settings,
        ...(isUnderTest() && { connectTimeout: 0 }),
      });
      connection.dispatch({ ...options, reset: true }, handler);
      connection.close().catch(() => undefined);
    },
  };

  dispatch(options: Dispatcher.DispatchOptions, handler: Dispatcher.DispatchHandler): void {
    if (isUnderTest()) {
      this.singleUse.dispatch(options, handler);
      return;
    }
    const nowMs = Date.now();
    const idleMs = this.#connections ? nowMs - this.#usedAtMs : 0;
    this.#usedAtMs = nowMs;
    // `IDLE_MS_MAX` is the connections' idle timeout, which a frozen process cannot have enforced.
    if (idleMs > IDLE_MS_MAX) void this.close();
    else if (idleMs > MAY_BE_FROZEN_AFTER_MS) this.#holdForEventLoopTurn();
    const send = (): void => {
      this.#connections ??= newUndiciPool(this.#origin, this.#settings);
      this.#connections.dispatch(options, handler);
    };
    if (this.#delayedSends)
      this.#delayedSends.push(process.getBuiltinModule('node:async_hooks').AsyncResource.bind(send));
    else send();
  }

  /**
   * Holds requests until the event loop has run: a thawed process must first run its idle timers, and
   * detect which connections the peer has closed.
   */
  #holdForEventLoopTurn(): void {
    if (this.#delayedSends) return;
    const delayedSends: (() => void)[] = [];
    this.#delayedSends = delayedSends;
    const release = (): void => {
      this.#delayedSends = undefined;
      for (const send of delayedSends) send();
    };
    // Twice, so that one whole turn of the event loop, with its timers and I/O, lies in between.
    atEndOfEventLoopTurn(() => atEndOfEventLoopTurn(release));
  }

  /** A counter that changes with each response, and whenever the connections are closed. */
  get activityCounter(): number {
    return this.#activityCounter;
  }

  onResponse(): void {
    this.#activityCounter += 1;
  }

  /**
   * Handles a connection that broke or stopped responding. If no connection has delivered a response since the failed
   * request was sent, the others are probably dead too, and are replaced.
   * @param counterAtSend the value of `activityCounter` when the failed request was sent
   */
  onConnectionFailed(counterAtSend: number): void {
    if (counterAtSend === this.#activityCounter) void this.close();
  }

  /** Closes the connections once their requests have ended. Later requests get new ones. */
  async close(): Promise<void> {
    const connections = this.#connections;
    this.#connections = undefined;
    this.#activityCounter += 1;
    await connections?.close().catch(() => undefined);
  }
}
