import { MeridianError } from '@meridian/core/base/errors';

/**
 * For how long a turn of the event loop handles requests. Then it reads from connections, accepts a new one, and passes on messages of
 * other nodes. Without this limit, a turn would handle the requests of all connections.
 */
const TURN_MS = 2;
/** The same for a turn that has accepted a connection. Each turn accepts only a few, and more may wait. */
const CONNECTION_TURN_MS = 0.25;
/** The share of a turn for which it also answers refused requests. The accepted ones wait for this. */
const REJECT_SHARE = 0.25;
/** How long all requests must have waited too long before some are refused. Programs send thousands at once, and then none. */
const OVERLOAD_AFTER_MS = 1_000;
/**
 * Requests that may wait then. So up to this many connections with one small request each are not refused: their clients wait for
 * answers before they send more.
 */
const WAITING_MAX = 256;
/** Even a short queue of large batches can take a minute. So requests are also refused after `ms`, except the newest `waitingMin`. */
export const OVERDUE = { ms: 2_000, waitingMin: 16 };
/** How often to check whether the node has time for all requests again. */
const CHECK_MS = 1_000;
/** The share of this time in which it then had nothing to do. After a pause of the process, many requests arrive at once even so. */
const IDLE_SHARE = 0.05;

export interface RequestActions<Request> {
  handle(request: Request): void;
  reject(request: Request): void;
  /** Called at the end of each turn with requests. */
  finishTurn(): void;
}

/**
 * The requests that wait because the node is busy.
 *
 * If more requests arrive than the node can handle, they wait longer and longer. After a burst this ends by itself, and nothing is
 * refused. If it does not end, the queue is kept short, and the requests that find it full are refused. So the others wait only a few
 * milliseconds. This goes on until the node has nothing to do at times, so that it does not start and stop again and again under the
 * same load.
 */
export class RequestQueue<Request> {
  readonly #waitMsMax: number;
  readonly #clock: { now(): number };
  readonly #atEndOfTurn: (end: () => void) => void;
  readonly #actions: RequestActions<Request>;
  readonly #waiting: { readonly request: Request; readonly sinceMs: number }[] = [];
  readonly #rejected: Request[] = [];
  #isInTurn = false;
  #turnMs = TURN_MS;
  #startedAtMs = 0;
  /** Since when requests wait longer than `waitMsMax`. */
  #lateSinceMs: number | undefined;
  #isShedding = false;
  #checkedAtMs = 0;
  /** Time without requests since then. */
  #idleMs = 0;
  #endedAtMs = 0;

  /** `atEndOfTurn` calls its argument once, after everything that has arrived was read. */
  constructor(
    waitMsMax: number,
    clock: { now(): number },
    atEndOfTurn: (end: () => void) => void,
    actions: RequestActions<Request>,
  ) {
    this.#waitMsMax = waitMsMax;
    this.#clock = clock;
    this.#atEndOfTurn = atEndOfTurn;
    this.#actions = actions;
  }

  /** Whether the next request can be handled at once. Must be asked for each request. Otherwise `add` or `refuse` should follow. */
  hasTime(): boolean {
    const nowMs = this.#clock.now();
    if (!this.#isInTurn) this.#startTurn(nowMs);
    return this.#waiting.length === 0 && nowMs - this.#startedAtMs < this.#turnMs;
  }

  /** Whether the next request must be refused. */
  get isFull(): boolean {
    return this.#isShedding && this.#waiting.length >= WAITING_MAX;
  }

  add(request: Request): void {
    this.#waiting.push({ request, sinceMs: this.#clock.now() });
  }

  /** Refuses the request when there is time to answer it. */
  reject(request: Request): void {
    this.#rejected.push(request);
  }

  /** Must be called for each new connection. */
  onConnection(): void {
    this.#turnMs = CONNECTION_TURN_MS;
  }

  #startTurn(nowMs: number): void {
    this.#isInTurn = true;
    this.#startedAtMs = nowMs;
    this.#idleMs += nowMs - this.#endedAtMs;
    if (this.#isShedding && nowMs - this.#checkedAtMs >= CHECK_MS) this.#checkIdle(nowMs);
    this.#atEndOfTurn(this.#endTurn);
  }

  readonly #endTurn = (): void => {
    let nowMs = this.#clock.now();
    this.#checkOverload(nowMs);
    const turnMs = this.#turnMs;
    this.#turnMs = TURN_MS;
    // The rest of the turn went into work that earlier requests have caused.
    const tookMs = Math.max(turnMs, nowMs - this.#startedAtMs);
    const untilMs = nowMs + turnMs;
    for (let next = this.#waiting.shift(); next; next = nowMs < untilMs ? this.#waiting.shift() : undefined) {
      this.#actions.handle(next.request);
      nowMs = this.#clock.now();
    }
    if (this.#rejected.length > 0) this.#rejectFor(tookMs * REJECT_SHARE);
    this.#actions.finishTurn();
    this.#isInTurn = false;
    this.#endedAtMs = this.#clock.now();
    if (this.#waiting.length + this.#rejected.length > 0) this.#startTurn(this.#endedAtMs);
  };

  #checkIdle(nowMs: number): void {
    this.#isShedding = this.#idleMs < (nowMs - this.#checkedAtMs) * IDLE_SHARE;
    this.#checkedAtMs = nowMs;
    this.#idleMs = 0;
  }

  #checkOverload(nowMs: number): void {
    if (this.#isShedding) {
      const isOverdue = (at: number): boolean => nowMs - (this.#waiting[at]?.sinceMs ?? nowMs) > OVERDUE.ms;
      let count = 0;
      while (this.#waiting.length - count > OVERDUE.waitingMin && isOverdue(count)) count += 1;
      if (count > 0) this.#rejected.push(...this.#waiting.splice(0, count).map(({ request }) => request));
      return;
    }
    const longestMs = nowMs - (this.#waiting[0]?.sinceMs ?? nowMs);
    if (longestMs <= this.#waitMsMax) {
      this.#lateSinceMs = undefined;
      return;
    }
    this.#lateSinceMs ??= nowMs;
    if (nowMs - this.#lateSinceMs < OVERLOAD_AFTER_MS) return;
    this.#isShedding = true;
    this.#lateSinceMs = undefined;
    this.#checkedAtMs = nowMs;
    this.#idleMs = 0;
    this.#rejected.push(...this.#waiting.splice(WAITING_MAX).map(({ request }) => request));
  }

  #rejectFor(ms: number): void {
    const untilMs = this.#clock.now() + ms;
    for (
      let next = this.#rejected.shift();
      next;
      next = this.#clock.now() < untilMs ? this.#rejected.shift() : undefined
    )
      this.#actions.reject(next);
  }
}

export function overloaded(): MeridianError {
  return new MeridianError('RATE_LIMITED', 'This node is overloaded. Nothing was done. Try again later.', {
    limit: 'nodeLoad',
  });
}
