// The client's HTTP connection pool in Node.js. It wraps an `Agent` of undici, the library behind Node's `fetch`, and
// replaces that agent when its connections are probably dead.

import { atEndOfEventLoopTurn } from '../runtime/event-loop.ts';
import { IDLE_MS_MAX } from './transport.ts';
import { type Agent, type Dispatcher, dispatchTo, globalDispatcherClass, hasFakeTimers, newAgent } from './undici.ts';

/**
 * HTTP/1.1 only: a proxy may close an HTTP/2 connection with requests in flight, and undici does not report
 * which of them were processed. Timeouts are disabled because the client enforces its own.
 */
const SETTINGS = { allowH2: false, keepAliveMaxTimeout: IDLE_MS_MAX, headersTimeout: 0, bodyTimeout: 0 };
/** After this time without a request, the process may have been frozen, as serverless functions are. */
const MAY_BE_FROZEN_AFTER_MS = 1_000;

/**
 * The connection pool for one origin and one set of certificates, shared by all clients in the
 * process. Idle connections do not keep the process alive.
 */
export class Pool implements Dispatcher {
  /** The number of clients that have used the pool and are not closed. */
  clientCount = 0;
  readonly #secureContext: object | undefined;
  #agent: Agent | undefined;
  #activityCounter = 0;
  /** When the pool was last used, by the wall clock, which also advances while the process is suspended. */
  #usedAtMs = 0;
  /** The requests that `#holdForEventLoopTurn` is holding. `undefined` while requests are sent immediately. */
  #delayedSends: (() => void)[] | undefined;

  constructor(secureContext: object | undefined) {
    this.#secureContext = secureContext;
  }

  /** Opens the pool. Returns `false` if undici's `Agent` is not available. */
  open(): boolean {
    if (this.#agent) return true;
    this.#agent = newAgent(SETTINGS, this.#secureContext);
    this.#usedAtMs = Date.now();
    return this.#agent !== undefined;
  }

  /** Like `open`, for the requests of a `fetch`. That may belong to a version of undici that was imported meanwhile. */
  openForFetch(): void {
    if (this.open() && this.#agent?.constructor !== globalDispatcherClass()) this.#replaceConnections();
  }

  /** Sends each request on a new connection, which `reset` makes undici close after the response. */
  readonly singleUse = {
    dispatch: (options: object, handler: object): boolean => {
      const agent = newAgent(SETTINGS, this.#secureContext) ?? (this.#agent as Agent);
      dispatchTo(agent, { ...options, reset: true }, handler);
      return true;
    },
  };

  /** Call only after `open`. */
  dispatch(options: object, handler: object): boolean {
    // undici waits for a timer before it reuses a connection, so under fake timers each request gets a new connection.
    if (hasFakeTimers()) return this.singleUse.dispatch(options, handler);
    const nowMs = Date.now();
    const idleMs = nowMs - this.#usedAtMs;
    this.#usedAtMs = nowMs;
    // `IDLE_MS_MAX` is the connections' idle timeout, which a frozen process cannot have enforced.
    if (idleMs > IDLE_MS_MAX) this.#replaceConnections();
    else if (idleMs > MAY_BE_FROZEN_AFTER_MS) this.#holdForEventLoopTurn();
    const agent = this.#agent as Agent;
    const send = (): void => dispatchTo(this.#agent ?? agent, options, handler);
    if (this.#delayedSends)
      this.#delayedSends.push(process.getBuiltinModule('node:async_hooks').AsyncResource.bind(send));
    else send();
    return true;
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

  /** A counter that changes with each response, and whenever the connections are replaced. */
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
    if (counterAtSend === this.#activityCounter) this.#replaceConnections();
  }

  #replaceConnections(): void {
    const oldAgent = this.#agent;
    const replacementAgent = oldAgent && newAgent(SETTINGS, this.#secureContext);
    if (!oldAgent || !replacementAgent) return;
    this.#agent = replacementAgent;
    this.#activityCounter += 1;
    oldAgent.close().catch(() => undefined);
  }

  /** Closes the connections. The pool can be reopened with `open`. */
  async close(): Promise<void> {
    const oldAgent = this.#agent;
    this.#agent = undefined;
    await oldAgent?.close().catch(() => undefined);
  }
}
