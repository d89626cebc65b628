// Makes one client's writes to one key take effect in the order of their calls.
//
// A write takes a *place* in its key's queue when it is called, before any `await`, and keeps it until its outcome.
// Reads take none. Nor do `update`, `transaction` and `lock`, because their callbacks may write the key.
// Waiting writes share an automatic batch where they can, or 200 puts of a distant key would take 200 round trips. No
// write is dropped in favor of a later one, because its caller would get the other write's ETag.

import { MeridianUnreachableError } from '../api/errors.ts';
import { QUEUE_TIME_FRACTION_MAX } from '../http/slots.ts';
import { isCloudflareWorker } from '../runtime/runtimes.ts';
import { TRAVEL_MS } from '../sending/connection.ts';

/** The internal option with a place that the call has taken already, or `null` for a write that needs none. */
export const PLACE: unique symbol = Symbol('place');

export interface WithPlace {
  readonly [PLACE]?: Place | null;
}

/** Writes that travel singly stop waiting for each other if that would take longer than this. */
const BACKLOG_MS_MAX = 1_000;
/** How often a waiting write checks whether the write before it was abandoned. */
const EXPIRY_CHECK_MS = 500;
/** Cloudflare Workers cannot wake a call from another request, so it polls. */
const POLL_MS = 5;

/** Shared by a client and those that it derives. Keys are named by their paths. */
export class WriteOrder {
  readonly endpoint: string;
  readonly lastByKey = new Map<string, Place>();

  constructor(endpoint: string) {
    this.endpoint = endpoint;
  }
}

/** A write's place in the queue of its key, from its call until its outcome. */
export class Place {
  readonly op: string;
  readonly timeoutMs: number;
  /** Whether the write may be sent without regard to the others. */
  isClear: boolean;
  /** The automatic batch that has this write and all unfinished earlier ones. */
  batch: object | undefined;
  /**
   * Whether a write of another kind follows in its batch. This one must then not be repeated once it may have run: a
   * node remembers only the writes that had an effect, so a delete that found no value would undo the later writes.
   */
  isFollowedByOtherKind = false;
  previous: Place | undefined;
  next: Place | undefined;
  readonly #order: WriteOrder;
  readonly #keyPath: string;
  readonly #takenAtMs = performance.now();
  #clearAtMs = this.#takenAtMs;
  #waitsSinceMs: number | undefined;
  /** How long the write before this one took. */
  #previousTookMs = 0;
  #hasEnded = false;
  #wake: (() => void) | undefined;

  constructor(order: WriteOrder, keyPath: string, op: string, timeoutMs: number) {
    this.#order = order;
    this.#keyPath = keyPath;
    this.op = op;
    this.timeoutMs = timeoutMs;
    this.previous = order.lastByKey.get(keyPath);
    if (this.previous) this.previous.next = this;
    order.lastByKey.set(keyPath, this);
    this.isClear = this.#mayBeClear;
  }

  /** Increments commute, so adjacent ones need no order. */
  get #mayBeClear(): boolean {
    const { previous } = this;
    return !previous || (this.op === 'increment' && previous.op === 'increment' && previous.isClear);
  }

  get waitedMs(): number {
    return this.#waitsSinceMs === undefined ? 0 : performance.now() - this.#waitsSinceMs;
  }

  /** Call this when the write has joined an automatic batch. The next write may then join it too. */
  onBatched(batch: object): void {
    if (!this.previous || this.previous.batch === batch) this.batch = batch;
    if (this.previous?.op !== this.op)
      for (let place = this.previous; place?.batch === batch && !place.isFollowedByOtherKind; place = place.previous)
        place.isFollowedByOtherKind = true;
    if (this.next) this.next.#wake?.();
  }

  /**
   * Call this when a write that has waited cannot travel in a batch. If too many of its kind are waiting to be sent one
   * after another, they are sent together, except for the last, whose effect must remain.
   */
  onSentAlone(): void {
    if (this.#previousTookMs === 0) return;
    const run: Place[] = [];
    for (let place = this.next; place?.op === this.op && place.next?.op === this.op; place = place.next)
      run.push(place);
    if (run.length * this.#previousTookMs > BACKLOG_MS_MAX) for (const place of run) place.#clear(0);
  }

  #clear(previousTookMs: number): void {
    this.isClear = true;
    this.#clearAtMs = performance.now();
    this.#previousTookMs = previousTookMs;
    this.#wake?.();
  }

  /** May be called more than once. */
  end(): void {
    if (this.#hasEnded) return;
    const { previous, next } = this;
    [this.#hasEnded, this.isClear, this.previous, this.next] = [true, true, undefined, undefined];
    if (previous) previous.next = next;
    if (next) next.previous = previous;
    else if (previous) this.#order.lastByKey.set(this.#keyPath, previous);
    else this.#order.lastByKey.delete(this.#keyPath);
    for (let place = next; place && !place.isClear && place.#mayBeClear; place = place.next)
      place.#clear(performance.now() - this.#clearAtMs);
  }

  /**
   * Waits until something about the earlier writes may have changed.
   * @throws MeridianUnreachableError if too little of the timeout is left; the reason of `signal` if it aborts
   */
  async untilMoved(signal: AbortSignal | undefined): Promise<void> {
    this.#waitsSinceMs ??= performance.now();
    signal?.throwIfAborted();
    const leftMs = QUEUE_TIME_FRACTION_MAX * this.timeoutMs - this.waitedMs;
    if (leftMs <= 0) {
      const reason = "not sent, because this client's earlier writes to its key have not ended yet";
      const message = `A write was ${reason}.`;
      throw new MeridianUnreachableError(this.#order.endpoint, reason, { isTimeout: true, wasSent: false, message });
    }
    const mustPoll = isCloudflareWorker();
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    const timer = setTimeout(wake, Math.min(mustPoll ? POLL_MS : EXPIRY_CHECK_MS, leftMs));
    if (!mustPoll) this.#wake = wake;
    signal?.addEventListener('abort', wake);
    await promise;
    clearTimeout(timer);
    signal?.removeEventListener('abort', wake);
    signal?.throwIfAborted();
    // Edge runtimes drop the pending calls of a finished request, so a write may never end.
    const { previous } = this;
    if (previous && performance.now() > previous.#takenAtMs + previous.timeoutMs + TRAVEL_MS) previous.end();
  }

  /** @throws like `untilMoved` */
  async untilClear(signal: AbortSignal | undefined): Promise<void> {
    while (!this.isClear) await this.untilMoved(signal);
  }
}
