import type { NodeName } from '@meridian/core/base/ids';
import { messageBytes } from '@meridian/core/protocol/message-bytes';
import type { WireMessage } from '@meridian/core/protocol/wire';
import type { VirtualTime } from './virtual-time.ts';

/**
 * The bandwidth between regions. All connections from one region to another share a queue without a bound or priorities, like that of
 * a router with too large a buffer. So whatever a node sends too early holds up everything behind it.
 */
export class SimulatedWires {
  readonly #time: VirtualTime;
  readonly #regionOf: (node: NodeName) => number;
  readonly #freeAtMs = new Map<string, number>();
  /** Of each direction. While it is `undefined`, a message takes no time to send, and is not counted. */
  mbit: number | undefined;
  /** All bytes that were sent between regions. */
  bytes = 0;

  constructor(time: VirtualTime, regionOf: (node: NodeName) => number) {
    this.#time = time;
    this.#regionOf = regionOf;
  }

  /** Queues a message, and returns the time at which its last byte leaves. */
  leavesAtMs(from: NodeName, to: NodeName, message: WireMessage): number {
    const { nowMs } = this.#time;
    if (this.mbit === undefined || this.#regionOf(from) === this.#regionOf(to)) return nowMs;
    const [way, bytes] = [`${this.#regionOf(from)}>${this.#regionOf(to)}`, messageBytes(message)];
    const atMs = Math.max(nowMs, this.#freeAtMs.get(way) ?? 0) + bytes / (this.mbit * 125);
    this.#freeAtMs.set(way, atMs);
    this.bytes += bytes;
    return atMs;
  }
}
