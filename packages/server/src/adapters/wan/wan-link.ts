import type { WireMessage } from '@meridian/core/protocol/wire';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import { messageBytesAtMost } from '../tcp/message-size.ts';

/** The delay before retrying a message that the transport rejected. */
const RETRY_MS = 10;
/** The minimum delay. Adding less to a large timestamp could leave it unchanged, which would stall a simulated clock. */
const STEP_MS_MIN = 0.01;
/** How many delivered entries the queue's array accumulates before it is compacted. */
const DELIVERED_KEPT_MAX = 1_024;

interface DelayedMessage {
  readonly message: WireMessage;
  readonly bytes: number;
  readonly atMs: number;
}

/**
 * An ordered queue of the messages in flight to one peer over a simulated WAN link. A single timer covers the head of
 * the queue, because separate timers that fire in the same millisecond could reorder messages.
 */
export class WanLink {
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #deliver: (message: WireMessage) => boolean;
  #queue: (DelayedMessage | undefined)[] = [];
  #head = 0;
  #bytes = 0;
  #cancelTimer: CancelTimer | undefined;

  /** `deliver` returns whether the message was accepted. A rejected message is retried. */
  constructor(clock: Clock, bytesMax: number, deliver: (message: WireMessage) => boolean) {
    this.#clock = clock;
    this.#bytesMax = bytesMax;
    this.#deliver = deliver;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** @returns `false` if `bytesMax` bytes are already in flight. */
  send(message: WireMessage, delayMs: number): boolean {
    const last = this.#queue.at(-1);
    if (this.#bytes >= this.#bytesMax) return false;
    const bytes = messageBytesAtMost(message);
    const atMs = Math.max(this.#clock.monotonicMs() + delayMs, last?.atMs ?? 0);
    this.#queue.push({ message, bytes, atMs });
    this.#bytes += bytes;
    if (!this.#cancelTimer) this.#wait(delayMs);
    return true;
  }

  /** Drops all messages in flight. */
  clear(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = undefined;
    this.#queue = [];
    this.#head = 0;
    this.#bytes = 0;
  }

  #wait(delayMs: number): void {
    this.#cancelTimer?.();
    this.#cancelTimer = this.#clock.timer(delayMs, () => this.#deliverDue());
  }

  #deliverDue(): void {
    this.#cancelTimer = undefined;
    const nowMs = this.#clock.monotonicMs();
    let first = this.#queue[this.#head];
    while (first && first.atMs <= nowMs) {
      if (!this.#deliver(first.message)) {
        this.#wait(RETRY_MS);
        return;
      }
      // `deliver` may have brought the link down, which clears the queue.
      if (this.#queue[this.#head] !== first) return;
      this.#queue[this.#head++] = undefined;
      this.#bytes -= first.bytes;
      first = this.#queue[this.#head];
    }
    if (first) this.#wait(Math.max(first.atMs - nowMs, STEP_MS_MIN));
    this.#compact();
  }

  #compact(): void {
    const isDrained = this.#head === this.#queue.length;
    if (!isDrained && (this.#head < DELIVERED_KEPT_MAX || this.#head * 2 < this.#queue.length)) return;
    this.#queue = this.#queue.slice(this.#head);
    this.#head = 0;
  }
}
