import type { Message } from '@meridian/core/protocol/messages';
import { encodeMessage, type WireMessage } from '@meridian/core/protocol/wire';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Lane, MessageCodec } from '../../ports/transport.ts';
import type { Traffic } from '../service/status.ts';
import { SendWindow } from './send-window.ts';
import { FLOW, FLOWS, type Flow } from './traffic.ts';

// Replication data and large messages must not delay urgent messages to the same peer. So they use a low-priority *bulk
// lane*, whose *send window* limits the bytes in flight. To learn what has arrived, the sender inserts *marks*: the
// peer echoes each mark, which acknowledges everything sent before it.
// The lane is shared by four *flows*: the replication stream, pub/sub, requests and responses.
// A *tick* is one ping interval. `Traffic` only labels bytes for the metrics, where the lane's own control messages
// count as `heartbeat`.

const KIB = 1024;
/** The maximum number of queued bytes per flow. It is checked before a message is added, so one message can exceed it. */
const FLOW_BYTES_MAX = 64 * KIB * KIB;
/**
 * The fixed send window within a region, where links are assumed to have high bandwidth. A longer
 * round trip there means a busy node, which a smaller window would not help.
 */
const NEAR_WINDOW_BYTES = 8 * KIB * KIB;
/** A window holds about this many fragments, and as many marks. */
const FRAGMENTS_IN_WINDOW = 8;
const FRAGMENT_BYTES_MAX = 1024 * KIB;
/** Requests or responses (*calls*) of similar size share a queue. These are the boundaries between the queues. */
const SIZE_CLASSES = [32 * KIB, 256 * KIB, 2048 * KIB];
/** An idle lane sends a mark after this many ticks, so that the transport detects a dead connection. */
const IDLE_TICKS = 10;
/** Under a bandwidth cap, up to this much unused time can be spent as a burst. */
const BURST_MS = 50;

/** A message in the bulk lane. */
export interface Transfer {
  /** Whether any part of the message has been sent. */
  readonly hasBegun: boolean;
  /** Whether the message is still queued or in flight. */
  readonly isPending: boolean;
  /** Drops the part that is still unsent. Returns `true` if there was one: the peer then never receives the message. */
  cancel(): boolean;
}

export interface BulkSenderDependencies {
  readonly clock: Clock;
  readonly codec: MessageCodec;
  /** Whether the peer is in another region. */
  readonly isInOtherRegion: boolean;
  /** The bandwidth cap that the operator has set. */
  readonly bytesPerMsMax: number;
  send(message: WireMessage, lane: Lane, traffic: Traffic, bytes?: number): void;
  /** Called when the replication stream's queued bytes have decreased. */
  onStreamQueueShrunk(): void;
}

interface QueuedMessage {
  readonly number: number;
  readonly flow: Flow;
  readonly traffic: Traffic;
  /** The size that the message adds to its flow's queued bytes, until it is completely sent or cancelled. */
  readonly bytes: number;
  /** The message. Replaced by its encoded bytes once it is fragmented, and by `undefined` once it is sent or cancelled. */
  content: WireMessage | Uint8Array | undefined;
  sentBytes: number;
  /** The lane's total of sent bytes after the latest part of this message was sent. */
  endOffset: number;
}

/**
 * The sending end of the bulk lane of one connection. Passes the transport only what the send window
 * allows. The rest is queued here, where flows are served round-robin and a message can still be dropped.
 * Large messages are split into fragments, so that none blocks the others.
 * Nothing is ever retransmitted, so a message that loses a fragment is lost like any other message.
 */
export class BulkSender {
  readonly #dependencies: BulkSenderDependencies;
  readonly #window: SendWindow | undefined;
  readonly #beganAtMs: number;
  /** The queues in round-robin order, by an id that combines flow and size class. No queue is empty. */
  readonly #queues = new Map<number, QueuedMessage[]>();
  readonly #queuedBytes = FLOWS.map(() => 0);
  /** For each flow, `#sentBytes` after its latest send. Its data is in flight until `#receivedBytes` gets there. */
  readonly #endsAt = FLOWS.map(() => 0);
  /** A copy of `#endsAt` from the last tick. */
  #endsAtLastTick = FLOWS.map(() => 0);
  #sentBytes = 0;
  /** `#sentBytes` when the latest mark was sent. */
  #markedBytes = 0;
  /** How many of the sent bytes the peer has acknowledged, by echoing a mark. */
  #receivedBytes = 0;
  #lastMessageNumber = 0;
  /** Starts at the limit, so that the first tick sends a mark and measures the round trip. */
  #idleTicks = IDLE_TICKS;
  /** When the bandwidth cap allows the next send. */
  #capFreeAtMs = Number.NEGATIVE_INFINITY;
  #cancelCapTimer: CancelTimer | undefined;
  #hasWaitedThisTick = false;
  /** The number of consecutive ticks in which data had to wait for the link. */
  saturatedTicks = 0;
  /** The number of consecutive ticks in which data was in flight and none was acknowledged. */
  stuckTicks = 0;

  constructor(dependencies: BulkSenderDependencies) {
    this.#dependencies = dependencies;
    this.#window = dependencies.isInOtherRegion ? new SendWindow() : undefined;
    this.#beganAtMs = dependencies.clock.monotonicMs();
  }

  /** The measured send window. `undefined` within a region, where the window is fixed. */
  get measuredWindowBytes(): number | undefined {
    return this.#window?.bytes;
  }

  get #windowBytes(): number {
    return this.measuredWindowBytes ?? NEAR_WINDOW_BYTES;
  }

  /** The queued bytes of one flow, or of all flows. */
  queuedBytes(flow?: Flow): number {
    return flow === undefined
      ? this.#queuedBytes.reduce((sum, bytes) => sum + bytes)
      : (this.#queuedBytes[flow] as number);
  }

  isSending(flow: Flow): boolean {
    return this.queuedBytes(flow) > 0 || (this.#endsAt[flow] as number) > this.#receivedBytes;
  }

  /** Whether messages of the flow are queued, or have been in flight since before the last tick. */
  #hasBacklog(flow: Flow): boolean {
    return this.queuedBytes(flow) > 0 || (this.#endsAtLastTick[flow] as number) > this.#receivedBytes;
  }

  /** Queues a message. Returns `undefined` if the flow's queue is full. */
  add(message: WireMessage, bytes: number, flow: Flow, traffic: Traffic): Transfer | undefined {
    // The two flows below `FLOW.requests`, replication and pub/sub, must keep their order. So each has a single queue.
    const sizeClass = flow < FLOW.requests ? 0 : SIZE_CLASSES.filter((bound) => bytes > bound).length;
    // Leave extra room for small calls, so that large calls cannot starve them.
    if (this.queuedBytes(flow) >= (sizeClass === 0 && flow >= FLOW.requests ? 1.5 : 1) * FLOW_BYTES_MAX)
      return undefined;
    const queued: QueuedMessage = {
      number: ++this.#lastMessageNumber,
      flow,
      traffic,
      bytes,
      content: message,
      sentBytes: 0,
      endOffset: 0,
    };
    const id = flow + FLOWS.length * sizeClass;
    const queue = this.#queues.get(id);
    if (queue) queue.push(queued);
    else this.#queues.set(id, [queued]);
    this.#adjustQueuedBytes(queued, bytes);
    this.#sendQueued();
    const isMoving = (): boolean => queued.content !== undefined || queued.endOffset > this.#receivedBytes;
    return {
      get hasBegun() {
        return queued.sentBytes > 0;
      },
      get isPending() {
        return isMoving();
      },
      cancel: () => this.#cancel(id, queued),
    };
  }

  #cancel(id: number, queued: QueuedMessage): boolean {
    const queue = this.#queues.get(id);
    if (queued.content === undefined || !queue) return false;
    queue.splice(queue.indexOf(queued), 1);
    if (queue.length === 0) this.#queues.delete(id);
    this.#release(queued);
    // A fragment with a length of 0 tells the peer to discard the part that it has received.
    if (queued.sentBytes > 0)
      this.#dependencies.send(
        encodeMessage({
          kind: 'fragment',
          flow: queued.flow,
          number: queued.number,
          length: 0,
          from: 0,
          part: NO_BYTES,
        }),
        'bulk',
        'heartbeat',
      );
    return true;
  }

  /** Handles the peer's echo of a mark. A mark in the urgent lane only measures latency, and has a byte count of 0. */
  onMarkSeen({ sentBytes: receivedBytes, sentAtMs }: Message<'markSeen'>): void {
    const sample = { sentAtMs, arrivedAtMs: this.#ageMs(), receivedBytes };
    if (receivedBytes === 0) this.#window?.onUrgentSample(sample);
    if (receivedBytes < this.#receivedBytes || receivedBytes > this.#sentBytes) return;
    if (receivedBytes > this.#receivedBytes) this.stuckTicks = 0;
    this.#receivedBytes = receivedBytes;
    this.#window?.onSample(sample);
    this.#sendQueuedAndNotify();
  }

  /** Tells the peer which flows have a backlog. Sends a mark if data is unacknowledged, as the last one may be lost. */
  onTick(): void {
    const flows = FLOWS.filter((flow) => this.#hasBacklog(flow));
    if (flows.length > 0) this.#dependencies.send(encodeMessage({ kind: 'backlog', flows }), 'urgent', 'heartbeat');
    this.#endsAtLastTick = [...this.#endsAt];
    this.saturatedTicks = this.#hasWaitedThisTick ? this.saturatedTicks + 1 : 0;
    this.#hasWaitedThisTick = this.#queues.size > 0;
    if (this.#sentBytes > this.#receivedBytes) this.stuckTicks += 1;
    if (this.#sentBytes > this.#receivedBytes || ++this.#idleTicks >= IDLE_TICKS) this.#sendMark();
  }

  /** Sends a mark now, if data has been sent since the last one. */
  sendMarkIfNeeded(): void {
    if (this.#sentBytes > this.#markedBytes) this.#sendMark();
  }

  /** Drops everything, because the connection has ended. */
  stop(): void {
    this.#cancelCapTimer?.();
    for (const queue of this.#queues.values()) for (const queued of queue) this.#release(queued);
    this.#queues.clear();
    this.#receivedBytes = this.#sentBytes;
  }

  #sendQueuedAndNotify(): void {
    const queuedBytesBefore = this.queuedBytes(FLOW.stream);
    this.#sendQueued();
    if (this.queuedBytes(FLOW.stream) < queuedBytesBefore) this.#dependencies.onStreamQueueShrunk();
  }

  #sendQueued(): void {
    for (const [id, queue] of this.#queues) {
      if (this.#sentBytes - this.#receivedBytes >= this.#windowBytes || this.#isCapped()) {
        this.#hasWaitedThisTick = true;
        return;
      }
      const queued = queue[0] as QueuedMessage;
      this.#sendPart(queued);
      if (queued.content === undefined) queue.shift();
      // Move the queue to the end, so that the loop reaches it again after all others.
      this.#queues.delete(id);
      if (queue.length > 0) this.#queues.set(id, queue);
    }
  }

  #isCapped(): boolean {
    const { clock, bytesPerMsMax } = this.#dependencies;
    if (bytesPerMsMax === Number.POSITIVE_INFINITY) return false;
    const waitMs = this.#capFreeAtMs - clock.monotonicMs();
    if (waitMs <= 0) return false;
    this.#cancelCapTimer ??= clock.timer(Math.ceil(waitMs), () => {
      this.#cancelCapTimer = undefined;
      this.#sendQueuedAndNotify();
    });
    return true;
  }

  /** Sends a whole message if it is small, and otherwise its next fragment. */
  #sendPart(queued: QueuedMessage): void {
    const { codec, bytesPerMsMax } = this.#dependencies;
    const windowBytes = Math.min(this.#windowBytes, FRAGMENTS_IN_WINDOW * Math.max(KIB, bytesPerMsMax * BURST_MS));
    const partBytes = Math.min(FRAGMENT_BYTES_MAX, Math.ceil(windowBytes / FRAGMENTS_IN_WINDOW));
    const content = queued.content as WireMessage | Uint8Array;
    if (!(content instanceof Uint8Array) && queued.bytes <= partBytes) {
      this.#send(queued, content, queued.bytes, partBytes);
      this.#release(queued);
      return;
    }
    const encodedMessage = content instanceof Uint8Array ? content : codec.pack(content);
    const { flow, number, sentBytes: from } = queued;
    const part = encodedMessage.subarray(from, from + partBytes);
    queued.content = encodedMessage;
    const fragment = encodeMessage({ kind: 'fragment', flow, number, length: encodedMessage.length, from, part });
    this.#send(queued, fragment, part.length, partBytes);
    if (queued.sentBytes === encodedMessage.length) this.#release(queued);
  }

  #send(queued: QueuedMessage, message: WireMessage, bytes: number, bytesPerMark: number): void {
    const { clock, bytesPerMsMax } = this.#dependencies;
    this.#dependencies.send(message, 'bulk', queued.traffic, bytes);
    queued.sentBytes += bytes;
    this.#sentBytes += bytes;
    queued.endOffset = this.#sentBytes;
    this.#endsAt[queued.flow] = this.#sentBytes;
    this.#window?.onSent(this.#sentBytes - this.#receivedBytes);
    this.#capFreeAtMs = Math.max(this.#capFreeAtMs, clock.monotonicMs() - BURST_MS) + bytes / bytesPerMsMax;
    if (this.#sentBytes - this.#markedBytes < bytesPerMark) return;
    this.#sendMark();
    if (this.#window?.takeUrgentMark(this.#ageMs())) this.#dependencies.send(this.#mark(0), 'urgent', 'heartbeat');
  }

  #mark(sentBytes: number): WireMessage {
    return encodeMessage({ kind: 'mark', sentBytes, sentAtMs: this.#ageMs() });
  }

  #release(queued: QueuedMessage): void {
    queued.content = undefined;
    this.#adjustQueuedBytes(queued, -queued.bytes);
  }

  #adjustQueuedBytes({ flow }: QueuedMessage, bytes: number): void {
    this.#queuedBytes[flow] = this.queuedBytes(flow) + bytes;
  }

  #sendMark(): void {
    this.#idleTicks = 0;
    this.#markedBytes = this.#sentBytes;
    this.#dependencies.send(this.#mark(this.#sentBytes), 'bulk', 'heartbeat');
  }

  /** The time since the connection began. Marks carry it as their timestamp. */
  #ageMs(): number {
    return Math.floor(this.#dependencies.clock.monotonicMs() - this.#beganAtMs);
  }
}

const NO_BYTES = new Uint8Array(0);
