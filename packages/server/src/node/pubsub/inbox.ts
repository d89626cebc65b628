import type { NodeName } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Clock } from '../../ports/clock.ts';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import type { AppliedSequences } from '../store/freshness/applied-sequences.ts';

/** A batch of published messages received from another node. */
export interface ReceivedBatch {
  /** The writes that the publishers made before publishing these messages. */
  readonly precedingWrites: VersionVector;
  readonly bytes: number;
  readonly deliver: () => void;
}

/** The waiting batches from one node, oldest first, each with its deadline. */
interface Queue {
  readonly arrivals: (ReceivedBatch & { readonly untilMs: number })[];
  bytes: number;
}

/**
 * Delays published messages until this store has the writes that preceded them. Suppose that a client in us-east writes
 * a key, and then publishes "key changed". If the message overtook the write, a subscriber in eu-central would read the
 * old value.
 *
 * Each sending node has its own queue, so its messages keep their order. The delay is limited: a batch is delivered
 * without its preceding writes once its deadline has passed, or while its queue is full.
 */
export class Inbox {
  readonly #appliedSequences: AppliedSequences;
  readonly #clock: Clock;
  readonly #queues = new Map<NodeName, Queue>();

  constructor(appliedSequences: AppliedSequences, clock: Clock) {
    this.#appliedSequences = appliedSequences;
    this.#clock = clock;
  }

  deliverWhenReady(from: NodeName, arrival: ReceivedBatch): void {
    const existingQueue = this.#queues.get(from);
    if (!existingQueue && this.#hasWritesOf(arrival)) {
      arrival.deliver();
      return;
    }
    const queue = existingQueue ?? { arrivals: [], bytes: 0 };
    queue.arrivals.push({ ...arrival, untilMs: this.#clock.monotonicMs() + CHANNEL_LIMITS.waitingMsMax });
    queue.bytes += arrival.bytes;
    if (!existingQueue) void this.#drain(from, queue);
    // A full queue ends the wait in `#drain`. `onProgress` wakes that wait, so that it notices.
    else if (isFull(queue)) this.#appliedSequences.onProgress();
  }

  async #drain(from: NodeName, queue: Queue): Promise<void> {
    this.#queues.set(from, queue);
    while (queue.arrivals.length > 0)
      for (const next of queue.arrivals.splice(0)) {
        await this.#appliedSequences.waitUntilCovered(
          () => isFull(queue) || this.#hasWritesOf(next),
          next.untilMs - this.#clock.monotonicMs(),
        );
        queue.bytes -= next.bytes;
        next.deliver();
      }
    this.#queues.delete(from);
  }

  /**
   * Whether this store has the batch's preceding writes, apart from any that are lost for good. This is the same test
   * as for a session that lists keys. The writes may be to any keys, so all stores are relevant (`() => true`).
   */
  #hasWritesOf({ precedingWrites }: ReceivedBatch): boolean {
    return this.#appliedSequences.isListingCovered(precedingWrites, () => true);
  }
}

function isFull({ bytes }: Queue): boolean {
  return bytes > CHANNEL_LIMITS.waitingBytesMax;
}
