import type { NamespaceId, NodeName } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { Links } from '../links/links.ts';
import { FLOW } from '../links/traffic.ts';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import type { Channel } from '../service/channels.ts';
import { appendToRun, canAppendToRun, type MessageRun, RUN_BYTES } from './run.ts';

/** The interval at which a busy link is polled. */
const RETRY_MS = 5;
const PROCESS_ID_LENGTH = 12;

/** A *run* is a sequence of consecutive messages on one channel. `sinceMs` is when its first message was queued. */
interface QueuedRun extends MessageRun {
  readonly sinceMs: number;
  /** The writes that the publishers made before publishing this run's messages. */
  precedingWrites: VersionVector;
}

/** The messages of one namespace that are queued for one node. */
interface Outbox {
  readonly runs: QueuedRun[];
  bytes: number;
}

/** All messages that are queued for one node. */
interface Queue {
  /** In round-robin order. No outbox is empty. */
  readonly outboxes: Map<NamespaceId, Outbox>;
  bytes: number;
}

/**
 * Sends published messages to other nodes, in batches. While a link is busy, they are queued here.
 * Messages that wait too long are dropped, and none is ever resent.
 * Namespaces are served round-robin. A full queue drops messages only of namespaces that already use their fair share
 * of it: its capacity divided by the number of namespaces in it.
 */
export class Relay {
  /** The number of dropped messages. A message is counted once for each node that it could not be sent to. */
  droppedCount = 0;
  readonly #links: Links;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #queues = new Map<NodeName, Queue>();
  /** Identifies the last batch that was received from each node, in order to detect duplicates. */
  readonly #lastReceived = new Map<NodeName, { readonly processId: string; readonly number: number }>();
  /**
   * A random id of this process. Batch numbers start again after a restart, and the id keeps new batches
   * from being mistaken for duplicates.
   */
  #processId: string | undefined;
  #lastBatchNumber = 0;

  constructor(links: Links, clock: Clock, random: Random) {
    this.#links = links;
    this.#clock = clock;
    this.#random = random;
  }

  send(to: NodeName, namespace: NamespaceId, channel: Channel, body: Uint8Array, precedingWrites: VersionVector): void {
    const queue = this.#queues.get(to) ?? this.#newQueue(to);
    const outbox = queue.outboxes.get(namespace) ?? { runs: [], bytes: 0 };
    const { waitingBytesMax } = CHANNEL_LIMITS;
    if (queue.bytes >= waitingBytesMax && outbox.bytes >= waitingBytesMax / queue.outboxes.size) {
      this.droppedCount += 1;
      return;
    }
    let run = outbox.runs.at(-1);
    if (!run || !canAppendToRun(run, namespace, channel)) {
      run = { namespace, channel, bodies: [], bytes: 0, sinceMs: this.#clock.monotonicMs(), precedingWrites };
      outbox.runs.push(run);
      queue.outboxes.set(namespace, outbox);
    }
    run.precedingWrites = join(run.precedingWrites, precedingWrites);
    const bytes = appendToRun(run, body);
    outbox.bytes += bytes;
    queue.bytes += bytes;
  }

  #newQueue(to: NodeName): Queue {
    const queue: Queue = { outboxes: new Map(), bytes: 0 };
    this.#queues.set(to, queue);
    this.#clock.soon(() => this.#drain(to, queue));
    return queue;
  }

  /**
   * Sends batches until the link holds `linkBytesMax` of pub/sub traffic (`FLOW.channels`). Of the remaining messages,
   * drops those that have waited too long, and retries the others later.
   */
  #drain(to: NodeName, queue: Queue): void {
    while (queue.outboxes.size > 0 && this.#links.queuedBytes(to, FLOW.channels) < CHANNEL_LIMITS.linkBytesMax)
      this.#sendBatch(to, nextBatch(queue));
    const oldestMs = this.#clock.monotonicMs() - CHANNEL_LIMITS.waitingMsMax;
    for (const namespace of queue.outboxes.keys())
      for (const { bodies } of takeWhile(queue, namespace, ({ sinceMs }) => sinceMs < oldestMs))
        this.droppedCount += bodies.length;
    if (queue.outboxes.size === 0) this.#queues.delete(to);
    else this.#clock.timer(RETRY_MS, () => this.#drain(to, queue));
  }

  #sendBatch(to: NodeName, batch: readonly QueuedRun[]): void {
    this.#processId ??= this.#random.id(PROCESS_ID_LENGTH);
    const message: Message<'published'> = {
      kind: 'published',
      processId: this.#processId,
      number: ++this.#lastBatchNumber,
      runs: batch.map(({ namespace, channel, bodies }) => ({
        namespace,
        isShard: channel.kind === 'shard',
        channel: channel.name,
        bodies,
      })),
      precedingWrites: batch.reduce((all, run) => join(all, run.precedingWrites), EMPTY_VECTOR),
    };
    if (this.#links.send(to, message)) return;
    for (const { bodies } of batch) this.droppedCount += bodies.length;
  }

  /** Whether a batch is not a duplicate. The transport delivers batches in order, but may deliver one more than once. */
  recordIfNewBatch(from: NodeName, { processId, number }: Message<'published'>): boolean {
    const last = this.#lastReceived.get(from);
    if (last?.processId === processId && number <= last.number) return false;
    this.#lastReceived.set(from, { processId, number });
    return true;
  }
}

/** Dequeues the next batch. A namespace that has more messages than fit into the batch moves to the end of the queue. */
function nextBatch(queue: Queue): readonly QueuedRun[] {
  const batch: QueuedRun[] = [];
  // A batch has the same size limit as a run, `RUN_BYTES`. So it is full once the queue has shrunk to this size.
  const restBytes = queue.bytes - RUN_BYTES;
  for (const [namespace, outbox] of queue.outboxes) {
    batch.push(...takeWhile(queue, namespace, () => queue.bytes > restBytes));
    if (queue.bytes > restBytes) continue;
    if (queue.outboxes.delete(namespace)) queue.outboxes.set(namespace, outbox);
    break;
  }
  return batch;
}

/** Removes the oldest runs of a namespace. */
function takeWhile(queue: Queue, namespace: NamespaceId, isTaken: (run: QueuedRun) => boolean): readonly QueuedRun[] {
  const outbox = queue.outboxes.get(namespace) as Outbox;
  let count = 0;
  for (const run of outbox.runs) {
    if (!isTaken(run)) break;
    count += 1;
    outbox.bytes -= run.bytes;
    queue.bytes -= run.bytes;
  }
  if (count === outbox.runs.length) queue.outboxes.delete(namespace);
  return outbox.runs.splice(0, count);
}
