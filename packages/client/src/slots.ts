import { MeridianUnreachableError } from './errors.ts';

/** The option with which a lock, or a transaction that others wait for, keeps its requests out of the queue. */
export const SKIPS_QUEUE: unique symbol = Symbol('skipsQueue');

export interface WithSkipsQueue {
  readonly [SKIPS_QUEUE]?: boolean | undefined;
}

/** The share of its timeout that a request may spend in the queue. If it were sent later, the outcome of a write could stay unknown. */
const QUEUED_SHARE = 0.9;
/** How often a waiting request looks for slots that nobody has handed on. */
const LOOK_EVERY_MS = 500;

/** The right to have one request in flight. */
export interface Slot {
  /** May be called more than once. */
  release(): void;
  /** Lets the slot lapse later, for a long answer. */
  prolong(ms: number): void;
}

export interface Claim {
  /** When the request's timeout began, on the clock of `performance.now()`. */
  readonly startedMs: number;
  readonly timeoutMs: number;
  /** How much longer than its timeout the request may be in flight. */
  readonly overtimeMs: number;
  readonly signal: AbortSignal | undefined;
}

interface Waiter {
  readonly claim: Claim;
  readonly mayMove: boolean;
  readonly resolve: (slot: Slot | undefined) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Bounds the requests in flight to one node, and lets the others wait in order.
 *
 * Edge runtimes drop the timers and promises of a request that has ended, so a slot may never be released, and a waiter may never wake.
 * Therefore a slot lapses when its request must be over, and each waiter has a timer of its own.
 */
export class Slots {
  readonly #endpoint: string;
  readonly #max: number;
  /** The slots in use, with the time at which each lapses. */
  readonly #taken = new Map<Slot, number>();
  readonly #waiters = new Set<Waiter>();
  #lookedAtMs = Number.NEGATIVE_INFINITY;

  constructor(endpoint: string, max: number) {
    this.#endpoint = endpoint;
    this.#max = max;
  }

  get hasWaiters(): boolean {
    return this.#waiters.size > 0;
  }

  /** `undefined` if the request has to wait. */
  takeNow(claim: Claim): Slot | undefined {
    this.#look();
    return this.#taken.size < this.#max && !this.hasWaiters ? this.#take(claim) : undefined;
  }

  /** @throws MeridianUnreachableError if the time is over first; the reason of the signal if it aborts */
  async wait(claim: Claim): Promise<Slot> {
    return (await this.#wait(claim, false)) as Slot;
  }

  /** Like `wait`, for a request that could go to another node. Resolves with `undefined` after `dismiss`. */
  waitOrMove(claim: Claim): Promise<Slot | undefined> {
    return this.#wait(claim, true);
  }

  /** Makes the callers of `waitOrMove` choose their node again, in the order of their arrival. */
  dismiss(): void {
    for (const waiter of this.#waiters) if (waiter.mayMove) this.#end(waiter, undefined);
  }

  async #wait(claim: Claim, mayMove: boolean): Promise<Slot | undefined> {
    const { signal } = claim;
    signal?.throwIfAborted();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let abort = (): void => undefined;
    try {
      return await new Promise((resolve, reject) => {
        const waiter = { claim, mayMove, resolve, reject };
        const wake = (): void => {
          const leftMs = lastChanceMs(claim) - performance.now();
          if (leftMs <= 0) this.#fail(waiter, this.#notSent(claim));
          else timer = setTimeout(wake, Math.min(LOOK_EVERY_MS, leftMs));
          this.#look();
        };
        abort = () => this.#fail(waiter, signal?.reason);
        signal?.addEventListener('abort', abort);
        this.#waiters.add(waiter);
        wake();
      });
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
    }
  }

  #take({ startedMs, timeoutMs, overtimeMs }: Claim): Slot {
    const slot: Slot = {
      release: () => {
        // Node's `fetch` frees a connection only in the next turn of the event loop. A request that came sooner would open another.
        if (this.#taken.has(slot) && this.hasWaiters) {
          // The timer may be dropped too.
          this.#taken.set(slot, performance.now() + LOOK_EVERY_MS);
          setTimeout(() => this.#handOn(slot), 0);
        } else this.#taken.delete(slot);
      },
      prolong: (ms) => {
        const lapsesAtMs = this.#taken.get(slot);
        if (lapsesAtMs !== undefined && ms > 0) this.#taken.set(slot, lapsesAtMs + ms);
      },
    };
    this.#taken.set(slot, startedMs + timeoutMs + overtimeMs);
    return slot;
  }

  #handOn(slot: Slot): void {
    this.#taken.delete(slot);
    this.#admit();
  }

  #look(): void {
    const nowMs = performance.now();
    if (nowMs - this.#lookedAtMs < LOOK_EVERY_MS / 2) return;
    this.#lookedAtMs = nowMs;
    for (const [slot, lapsesAtMs] of this.#taken) if (lapsesAtMs <= nowMs) this.#taken.delete(slot);
    this.#admit();
  }

  #admit(): void {
    for (const waiter of this.#waiters) {
      if (this.#taken.size >= this.#max) return;
      if (performance.now() < lastChanceMs(waiter.claim)) this.#end(waiter, this.#take(waiter.claim));
      else this.#fail(waiter, this.#notSent(waiter.claim));
    }
  }

  #end(waiter: Waiter, slot: Slot | undefined): void {
    this.#waiters.delete(waiter);
    waiter.resolve(slot);
  }

  #fail(waiter: Waiter, error: unknown): void {
    this.#waiters.delete(waiter);
    waiter.reject(error);
  }

  #notSent({ startedMs }: Claim): MeridianUnreachableError {
    const waitedMs = Math.round(performance.now() - startedMs);
    const reason = `not sent within ${waitedMs} ms, because the client has ${this.#max} requests in flight there (\`maxInFlight\`)`;
    const message = `A request to ${this.#endpoint} was ${reason}.`;
    return new MeridianUnreachableError(this.#endpoint, reason, { isTimeout: true, wasSent: false, message });
  }
}

function lastChanceMs({ startedMs, timeoutMs }: Claim): number {
  return startedMs + QUEUED_SHARE * timeoutMs;
}
