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

/** The waiting batches from one node. At its `untilMs`, a batch is delivered even if writes are still missing. */
interface Queue {
  readonly arrivals: (ReceivedBatch & { readonly untilMs: number })[];
  bytes: number;
}

/**
 * Delays published messages until this store has the writes that preceded them. Otherwise a subscriber
 * that is notified of a change would read the old value. The messages from one node keep their order. If
 * replication lags far behind, they are delivered without those writes.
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
    // `onProgress` makes `waitUntilCovered` in `#drain` test its condition again, which a full queue satisfies.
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

  #hasWritesOf({ precedingWrites }: ReceivedBatch): boolean {
    // `isListingCovered`, written for key listings, checks that this store has all these writes, except those that are
    // lost for good. `() => true` applies the check to the writes of every store.
    return this.#appliedSequences.isListingCovered(precedingWrites, () => true);
  }
}

function isFull({ bytes }: Queue): boolean {
  return bytes > CHANNEL_LIMITS.waitingBytesMax;
}
