import { atTurnEnd } from '../turn-end.ts';
import { IDLE_MS_MAX } from './transport.ts';
import { type Agent, type Dispatcher, dispatchTo, hasFakeTimers, newAgent } from './undici.ts';

/**
 * HTTP/1.1 only. A proxy retires an HTTP/2 connection with requests in flight, and undici does not say which of them it has processed.
 * The client times its requests itself.
 */
const SETTINGS = { allowH2: false, keepAliveMaxTimeout: IDLE_MS_MAX, headersTimeout: 0, bodyTimeout: 0 };
/** After this time without a request, the process may have been frozen, as serverless functions are. */
const PAUSE_MS_MIN = 1_000;

/** The connections to one origin with one set of certificates. The clients of a process share it. Idle connections keep no process alive. */
export class Pool implements Dispatcher {
  /** The clients that have used it, and have not been closed. */
  users = 0;
  readonly #secureContext: object | undefined;
  #agent: Agent | undefined;
  #mark = 0;
  /** By the wall clock, which also counts a suspend. */
  #usedAtMs = 0;
  /** The requests that wait for the end of a pause. */
  #held: (() => void)[] | undefined;

  constructor(secureContext: object | undefined) {
    this.#secureContext = secureContext;
  }

  /** `false` if undici's `Agent` is not available. */
  open(): boolean {
    if (this.#agent) return true;
    this.#agent = newAgent(SETTINGS, this.#secureContext);
    this.#usedAtMs = Date.now();
    return this.#agent !== undefined;
  }

  /** Only after `open`. */
  dispatch(options: object, handler: object): boolean {
    const single = hasFakeTimers() && newAgent(SETTINGS, this.#secureContext);
    if (single) {
      dispatchTo(single, { ...options, reset: true }, handler);
      return true;
    }
    const nowMs = Date.now();
    const pauseMs = nowMs - this.#usedAtMs;
    this.#usedAtMs = nowMs;
    if (pauseMs > IDLE_MS_MAX) this.#renew();
    else if (pauseMs > PAUSE_MS_MIN) this.#holdForEventLoopTurn();
    const agent = this.#agent as Agent;
    const send = (): void => dispatchTo(this.#agent ?? agent, options, handler);
    if (this.#held) this.#held.push(process.getBuiltinModule('node:async_hooks').AsyncResource.bind(send));
    else send();
    return true;
  }

  /** A thawed process has yet to run its idle timers, and to notice which connections the other side has closed. */
  #holdForEventLoopTurn(): void {
    if (this.#held) return;
    const held: (() => void)[] = [];
    this.#held = held;
    const release = (): void => {
      this.#held = undefined;
      for (const send of held) send();
    };
    atTurnEnd(() => atTurnEnd(release));
  }

  /** Changes with each response, and whenever the connections are replaced. */
  get mark(): number {
    return this.#mark;
  }

  onResponse(): void {
    this.#mark += 1;
  }

  /** A connection has broken or gone silent. If none has worked since `mark`, the others have probably met the same fate. */
  onLost(mark: number): void {
    if (mark === this.#mark) this.#renew();
  }

  #renew(): void {
    const old = this.#agent;
    const next = old && newAgent(SETTINGS, this.#secureContext);
    if (!old || !next) return;
    this.#agent = next;
    this.#mark += 1;
    old.close().catch(() => undefined);
  }

  /** `open` starts anew. */
  async close(): Promise<void> {
    const old = this.#agent;
    this.#agent = undefined;
    await old?.close().catch(() => undefined);
  }
}
