import { MeridianUnreachableError } from './errors.ts';

/** The option with which a lock, or a transaction that others wait for, keeps its requests out of the queue. */
export const SKIPS_QUEUE: unique symbol = Symbol('skipsQueue');

export interface WithSkipsQueue {
  readonly [SKIPS_QUEUE]?: boolean | undefined;
}

/** The share of its timeout that a request may spend in the queue. If it were sent later, the outcome of a write could stay unknown. */
const QUEUED_SHARE = 0.9;
/** How often a waiting request looks for slots that nobody has handed on. */
const EXPIRY_CHECK_MS = 500;
/** How often a waiting request looks for its slot in Cloudflare Workers. */
const POLL_MS = 5;
/** Reads always get this share of the bound, on top of it if necessary. A full second bound would exceed common limits on open files. */
const READ_RESERVE_SHARE = 1 / 16;

const ADVICE = 'Use `batch` to send many operations in one request';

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
  readonly isRead?: boolean;
}

interface Waiter {
  readonly claim: Claim;
  readonly mayMove: boolean;
  readonly resolve: (slot: Slot | undefined) => void;
  readonly reject: (error: unknown) => void;
}

interface Queue {
  /** The slots in use, with the time at which each lapses. */
  readonly taken: Map<Slot, number>;
  readonly waiters: Set<Waiter>;
}

/**
 * Bounds the requests in flight to one node, and lets the others wait in order. Reads have their own queue and a reserve of slots, because
 * writes may hold theirs for a round trip between regions.
 *
 * Edge runtimes drop the timers and promises of a request that has ended, so a slot may never be released, and a waiter may never wake.
 * Therefore a slot lapses when its request must be over, and each waiter has a timer of its own.
 */
export class Slots {
  readonly #endpoint: string;
  readonly #max: number;
  /** Completes "requests in flight" in an error. */
  readonly #where: string;
  readonly #reads: Queue = { taken: new Map(), waiters: new Set() };
  readonly #writes: Queue = { taken: new Map(), waiters: new Set() };
  #reclaimedAtMs = Number.NEGATIVE_INFINITY;

  constructor(endpoint: string, max: number, where = 'there (`maxInFlight`)', advice = ADVICE) {
    this.#where = `${where}. ${advice}`;
    this.#endpoint = endpoint;
    this.#max = max;
  }

  get hasWaiters(): boolean {
    return this.#reads.waiters.size + this.#writes.waiters.size > 0;
  }

  /** `undefined` if the request has to wait. */
  takeNow(claim: Claim): Slot | undefined {
    this.#reclaimExpired();
    const queue = this.#queueOf(claim);
    return this.#hasRoom(queue) && queue.waiters.size === 0 ? this.#take(claim) : undefined;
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
    for (const { waiters } of [this.#reads, this.#writes])
      for (const waiter of waiters) if (waiter.mayMove) this.#end(waiter, undefined);
  }

  #queueOf({ isRead }: Claim): Queue {
    // A bound of 1 is how programs keep their calls in order.
    return isRead && this.#max > 1 ? this.#reads : this.#writes;
  }

  #hasRoom(queue: Queue): boolean {
    const reads = this.#reads.taken.size;
    return (
      reads + this.#writes.taken.size < this.#max || (queue === this.#reads && reads < this.#max * READ_RESERVE_SHARE)
    );
  }

  async #wait(claim: Claim, mayMove: boolean): Promise<Slot | undefined> {
    const { signal } = claim;
    signal?.throwIfAborted();
    let timer: ReturnType<typeof setTimeout> | undefined;
    let abort = (): void => undefined;
    const polls = resumesInOtherRequests();
    try {
      return await new Promise((resolve, reject) => {
        let resume: (() => void) | undefined;
        const handOver = (slot: Slot | undefined): void => {
          resume = () => resolve(slot);
        };
        const waiter = { claim, mayMove, resolve: polls ? handOver : resolve, reject };
        const wake = (): void => {
          const leftMs = queueDeadlineMs(claim) - performance.now();
          if (resume) resume();
          else if (leftMs <= 0) this.#fail(waiter, this.#notSent(claim));
          else timer = setTimeout(wake, Math.min(polls ? POLL_MS : EXPIRY_CHECK_MS, leftMs));
          this.#reclaimExpired();
        };
        abort = () => (resume ? resume() : this.#fail(waiter, signal?.reason));
        signal?.addEventListener('abort', abort);
        this.#queueOf(claim).waiters.add(waiter);
        wake();
      });
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
    }
  }

  #take(claim: Claim): Slot {
    const { startedMs, timeoutMs, overtimeMs } = claim;
    const { taken } = this.#queueOf(claim);
    const slot: Slot = {
      release: () => {
        // Node's `fetch` frees a connection only in the next turn of the event loop. A request that came sooner would open another.
        if (taken.has(slot) && this.hasWaiters) {
          // The timer may be dropped too.
          taken.set(slot, performance.now() + EXPIRY_CHECK_MS);
          setTimeout(() => this.#releaseAndAdmit(slot, claim), 0);
        } else taken.delete(slot);
      },
      prolong: (ms) => {
        const lapsesAtMs = taken.get(slot);
        if (lapsesAtMs !== undefined && ms > 0) taken.set(slot, lapsesAtMs + ms);
      },
    };
    taken.set(slot, startedMs + timeoutMs + overtimeMs);
    return slot;
  }

  #releaseAndAdmit(slot: Slot, claim: Claim): void {
    this.#queueOf(claim).taken.delete(slot);
    this.#admit();
  }

  #reclaimExpired(): void {
    const nowMs = performance.now();
    if (nowMs - this.#reclaimedAtMs < EXPIRY_CHECK_MS / 2) return;
    this.#reclaimedAtMs = nowMs;
    for (const { taken } of [this.#reads, this.#writes])
      for (const [slot, lapsesAtMs] of taken) if (lapsesAtMs <= nowMs) taken.delete(slot);
    this.#admit();
  }

  #admit(): void {
    for (let waiter = this.#next(); waiter; waiter = this.#next()) {
      if (performance.now() < queueDeadlineMs(waiter.claim)) this.#end(waiter, this.#take(waiter.claim));
      // Its own timer fails it.
      else this.#queueOf(waiter.claim).waiters.delete(waiter);
    }
  }

  /** A free slot goes to the queue that holds fewer, so that neither starves. */
  #next(): Waiter | undefined {
    const queues = [this.#writes, this.#reads].filter((queue) => queue.waiters.size > 0 && this.#hasRoom(queue));
    const [first] = queues.sort((one, other) => one.taken.size - other.taken.size);
    return first?.waiters.values().next().value;
  }

  #end(waiter: Waiter, slot: Slot | undefined): void {
    this.#queueOf(waiter.claim).waiters.delete(waiter);
    waiter.resolve(slot);
  }

  #fail(waiter: Waiter, error: unknown): void {
    this.#queueOf(waiter.claim).waiters.delete(waiter);
    waiter.reject(error);
  }

  #notSent({ startedMs }: Claim): MeridianUnreachableError {
    const waitedMs = Math.round(performance.now() - startedMs);
    const reason = `not sent within ${waitedMs} ms, because the client has ${this.#max} requests in flight ${this.#where}`;
    const message = `A request to ${this.#endpoint} was ${reason}.`;
    return new MeridianUnreachableError(this.#endpoint, reason, { isTimeout: true, wasSent: false, message });
  }
}

/**
 * Before the compatibility date 2024-10-14, workerd resumes a promise in the request that has settled it, and cancels the request that was
 * waiting. So a waiter there takes its slot from its own timer.
 */
function resumesInOtherRequests(): boolean {
  return (globalThis as { navigator?: { userAgent?: string } }).navigator?.userAgent === 'Cloudflare-Workers';
}

function queueDeadlineMs({ startedMs, timeoutMs }: Claim): number {
  return startedMs + QUEUED_SHARE * timeoutMs;
}
