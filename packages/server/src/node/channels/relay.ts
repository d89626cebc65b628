import { EMPTY_VECTOR, join, type VersionVector } from '@meridian/core/causality/version-vector';
import type { NamespaceId, NodeName } from '@meridian/core/ids';
import { EXTRA, withExtras } from '@meridian/core/wire/extra-fields';
import { PUBLISHED, type Published } from '@meridian/core/wire/messages';
import { vectorEntries } from '@meridian/core/wire/vector-entries';
import type { Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import type { Transport } from '../../ports/transport.ts';
import { CHANNEL_LIMITS } from '../limits.ts';
import type { Channel } from '../service/channels.ts';
import { append, isContinued, RUN_BYTES, type Run } from './run.ts';

/** The interval at which a busy link is polled, because the transport does not signal when its buffer has room again. */
const RETRY_MS = 5;
const ORIGIN_LENGTH = 12;

interface QueuedRun extends Run {
  readonly sinceMs: number;
  /** The writes that its publishers had made before. */
  after: VersionVector;
}

interface Queue {
  readonly runs: QueuedRun[];
  bytes: number;
}

/**
 * Sends published messages to other nodes, in batches. Messages share each link with replication. While a link is busy, they are queued
 * here instead of in the transport, so that they do not delay replication. Messages that wait too long are dropped, and none is ever
 * resent.
 */
export class Relay {
  /** The number of dropped messages. A message is counted once for each node that it could not be sent to. */
  dropped = 0;
  readonly #transport: Transport;
  readonly #clock: Clock;
  readonly #random: Random;
  readonly #queues = new Map<NodeName, Queue>();
  /** Identifies the last batch that was received from each node, in order to detect duplicates. */
  readonly #taken = new Map<NodeName, { readonly origin: string; readonly number: number }>();
  /** A random id of this process. Batch numbers start again after a restart, and the id keeps new batches from looking like duplicates. */
  #origin: string | undefined;
  #lastNumber = 0;

  constructor(transport: Transport, clock: Clock, random: Random) {
    this.#transport = transport;
    this.#clock = clock;
    this.#random = random;
  }

  send(to: NodeName, namespace: NamespaceId, channel: Channel, body: Uint8Array, after: VersionVector): void {
    const queue = this.#queues.get(to) ?? this.#newQueue(to);
    if (queue.bytes >= CHANNEL_LIMITS.waitingBytesMax) {
      this.dropped += 1;
      return;
    }
    let run = queue.runs.at(-1);
    if (!run || !isContinued(run, namespace, channel)) {
      run = { namespace, channel, bodies: [], bytes: 0, sinceMs: this.#clock.monotonicMs(), after };
      queue.runs.push(run);
    }
    run.after = join(run.after, after);
    queue.bytes += append(run, body);
  }

  #newQueue(to: NodeName): Queue {
    const queue = { runs: [], bytes: 0 };
    this.#queues.set(to, queue);
    this.#clock.soon(() => this.#drain(to, queue));
    return queue;
  }

  #drain(to: NodeName, queue: Queue): void {
    const { runs } = queue;
    const oldestMs = this.#clock.monotonicMs() - CHANNEL_LIMITS.waitingMsMax;
    const hasRoom = (): boolean => this.#transport.bufferedBytes(to) < CHANNEL_LIMITS.linkBytesMax;
    let [at, batchBytes] = [0, 0];
    let batch: QueuedRun[] = [];
    for (const run of runs) {
      const isLate = batch.length === 0 && !hasRoom();
      if (isLate && run.sinceMs >= oldestMs) break;
      at += 1;
      queue.bytes -= run.bytes;
      if (isLate) {
        this.dropped += run.bodies.length;
        continue;
      }
      batch.push(run);
      batchBytes += run.bytes;
      if (batchBytes < RUN_BYTES && at < runs.length) continue;
      this.#sendBatch(to, batch);
      [batch, batchBytes] = [[], 0];
    }
    runs.splice(0, at);
    if (runs.length === 0) this.#queues.delete(to);
    else this.#clock.timer(RETRY_MS, () => this.#drain(to, queue));
  }

  #sendBatch(to: NodeName, batch: readonly QueuedRun[]): void {
    this.#origin ??= this.#random.id(ORIGIN_LENGTH);
    const runs = batch.map(
      ({ namespace, channel, bodies }) => [namespace, channel.kind === 'shard', channel.name, bodies] as const,
    );
    const message: Published = [PUBLISHED, this.#origin, ++this.#lastNumber, runs];
    const after = batch.reduce((all, run) => join(all, run.after), EMPTY_VECTOR);
    if (this.#transport.send(to, after.size > 0 ? withExtras(message, [[EXTRA.after, vectorEntries(after)]]) : message))
      return;
    for (const { bodies } of batch) this.dropped += bodies.length;
  }

  /** Whether a batch is not a duplicate. The transport delivers batches in order, but may deliver one more than once. */
  isNew(from: NodeName, [, origin, number]: Published): boolean {
    const last = this.#taken.get(from);
    if (last?.origin === origin && number <= last.number) return false;
    this.#taken.set(from, { origin, number });
    return true;
  }
}
