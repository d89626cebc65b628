import type { Message } from '@meridian/core/protocol/messages';
import { MESSAGE_BYTES_MAX } from '../../ports/transport.ts';
import { FLOWS, type Flow } from './traffic.ts';

// Large messages and replication data reach this node on a low-priority *bulk lane*, where large ones are split into
// fragments. A *flow* is one class of that traffic: the replication stream, pub/sub, requests or responses.
// A *tick* is one ping interval.

/** A flow counts as arriving for this many ticks after its last activity. The sender signals activity on every tick. */
const ARRIVING_TICKS = 3;
/** After this many ticks without activity, a flow's incomplete messages are dropped: their last fragments were lost. */
const ABANDONED_TICKS = 20;
/** The memory limit for one peer's incomplete messages. */
const BYTES_MAX = 3 * MESSAGE_BYTES_MAX;

interface IncompleteMessage {
  readonly flow: number;
  readonly bytes: Uint8Array;
  /** How many of the bytes have arrived. */
  receivedBytes: number;
}

/** The receiving end of the bulk lane of one connection. Reassembles fragments, and tracks which flows have more data coming. */
export class BulkReceiver {
  readonly #incompleteMessages = new Map<number, IncompleteMessage>();
  #reservedBytes = 0;
  /**
   * For each flow, the ticks since its last activity. Ticks are counted instead of time, so that a process that was
   * paused does not discard data that it has yet to read.
   */
  readonly #quietTicks = FLOWS.map(() => ABANDONED_TICKS);

  /** Whether the peer has data of this flow in flight, or queued for the link. */
  isArriving(flow: Flow): boolean {
    return (this.#quietTicks[flow] as number) < ARRIVING_TICKS;
  }

  onActivity(flow: number): void {
    if (flow < FLOWS.length) this.#quietTicks[flow] = 0;
  }

  /** Returns the bytes of a message once its last fragment has arrived. */
  onFragment({ flow, number: messageNumber, length, from: offset, part }: Message<'fragment'>): Uint8Array | undefined {
    this.onActivity(flow);
    const message =
      this.#incompleteMessages.get(messageNumber) ??
      (offset === 0 ? this.#begin(flow, messageNumber, length) : undefined);
    if (!message || (length > 0 && offset < message.receivedBytes)) return undefined;
    // The sender cancels a message with a fragment whose `length` is 0. Also drop the message if a fragment is missing.
    if (length !== message.bytes.length || offset > message.receivedBytes || offset + part.length > length) {
      this.#drop(messageNumber);
      return undefined;
    }
    message.bytes.set(part, offset);
    message.receivedBytes += part.length;
    if (message.receivedBytes < length) return undefined;
    this.#drop(messageNumber);
    return message.bytes;
  }

  onTick(): void {
    for (const flow of FLOWS) this.#quietTicks[flow] = (this.#quietTicks[flow] as number) + 1;
    for (const [messageNumber, { flow }] of this.#incompleteMessages)
      if ((this.#quietTicks[flow] ?? ABANDONED_TICKS) >= ABANDONED_TICKS) this.#drop(messageNumber);
  }

  #begin(flow: number, messageNumber: number, length: number): IncompleteMessage | undefined {
    if (length === 0 || length > MESSAGE_BYTES_MAX) return undefined;
    for (const oldest of this.#incompleteMessages.keys())
      if (this.#reservedBytes + length > BYTES_MAX) this.#drop(oldest);
    const message = { flow, bytes: new Uint8Array(length), receivedBytes: 0 };
    this.#incompleteMessages.set(messageNumber, message);
    this.#reservedBytes += length;
    return message;
  }

  #drop(messageNumber: number): void {
    this.#reservedBytes -= this.#incompleteMessages.get(messageNumber)?.bytes.length ?? 0;
    this.#incompleteMessages.delete(messageNumber);
  }
}
