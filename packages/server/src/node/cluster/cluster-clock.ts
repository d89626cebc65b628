import type { Clock, WallClock } from '../../ports/clock.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/** A clock this close to the median counts as right, because the others' clocks are not known more exactly. */
const ERROR_MS_MAX = 1_000;

/**
 * The time according to the median of all nodes' clocks. All times that several nodes must agree on use it: when a value was
 * written, and when it expires. So one clock that is an hour off changes nothing. Each ping has the time of its sender's clock. It
 * is stored as a difference to the monotonic clock, and so stays right while a region is cut off.
 */
export class ClusterClock implements WallClock {
  readonly #clock: Clock;
  readonly #peers: Peers;
  /** Peers whose clock is known only from a ping that may have waited. */
  readonly #rough = new Set<Peer>();
  #knownCount = 0;
  /**
   * The median is between these two clocks of other nodes, whatever this node's own clock says. Both are differences to the
   * monotonic clock.
   */
  #lowestAheadMs = Number.NEGATIVE_INFINITY;
  #highestAheadMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, peers: Peers) {
    this.#clock = clock;
    this.#peers = peers;
  }

  /** Whole milliseconds since 1970. With an even number of clocks, the earlier of the two in the middle counts. */
  wallMs(): number {
    return this.#rightTimeMs(this.#clock.wallMs());
  }

  /** How far this node's own clock is ahead of the cluster's. 0 if it counts as right. */
  ownAheadMs(): number {
    const ownMs = this.#clock.wallMs();
    return Math.floor(ownMs) - this.#rightTimeMs(ownMs);
  }

  #rightTimeMs(ownMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    const lowestMs = nowMs + this.#lowestAheadMs;
    const highestMs = nowMs + this.#highestAheadMs;
    if (ownMs < lowestMs - ERROR_MS_MAX) return Math.floor(lowestMs);
    return Math.floor(ownMs > highestMs + ERROR_MS_MAX ? highestMs : ownMs);
  }

  /** Whether most clocks of the cluster are known. Before that, `wallMs` may be this node's own clock, however wrong it is. */
  get isAgreed(): boolean {
    return 2 * this.#knownCount >= this.#peers.count;
  }

  /** `wallMs`: the peer's clock when it sent the ping that has just arrived. */
  onPing(peer: Peer, wallMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    // Use the shortest round trip, not the average: an answer may have waited while this node was paused.
    const { nearestRttMs = 0 } = peer;
    // The ping itself may have waited too, here or on a blocked link. Without a recent answer, it is not used.
    const isFresh = nowMs - peer.answeredAtMs <= ERROR_MS_MAX + nearestRttMs;
    const clockAheadMs = wallMs + nearestRttMs / 2 - nowMs;
    // Except if there is nothing better. Waiting makes the clock look late, so the highest of such times is the best.
    if (!isFresh && peer.clockAheadMs !== undefined) {
      if (!this.#rough.has(peer) || clockAheadMs <= peer.clockAheadMs) return;
    }
    if (isFresh) this.#rough.delete(peer);
    else this.#rough.add(peer);
    peer.clockAheadMs = clockAheadMs;
    this.#findMedian();
  }

  #findMedian(): void {
    const others: number[] = [];
    for (const { clockAheadMs } of this.#peers.all()) if (clockAheadMs !== undefined) others.push(clockAheadMs);
    this.#knownCount = others.length;
    others.sort((left, right) => left - right);
    const middle = others.length >> 1;
    this.#lowestAheadMs = others[middle - 1] ?? Number.NEGATIVE_INFINITY;
    this.#highestAheadMs = others[middle] ?? Number.POSITIVE_INFINITY;
  }
}
