import type { Clock, WallClock } from '../../ports/clock.ts';
import type { Peer } from './peer.ts';
import type { Peers } from './peers.ts';

/** A clock within this distance of the median counts as correct, because the peers' clocks cannot be measured more exactly. */
const ERROR_MS_MAX = 1_000;

/**
 * The cluster's wall clock: the median of all nodes' clocks. It is used for every timestamp that nodes must agree on, such as
 * when a value was written and when it expires. So a single clock that is an hour off has no effect.
 * Each ping carries its sender's time. That time is kept as an offset from this node's monotonic
 * clock, so it stays valid while the sender is unreachable.
 */
export class ClusterClock implements WallClock {
  readonly #clock: Clock;
  readonly #peers: Peers;
  /** Peers whose clock offset is *rough*: it may be too low, for example because it comes from a delayed ping. */
  readonly #rough = new Set<Peer>();
  /** The number of peers whose clock offset is known. */
  #knownCount = 0;
  /**
   * The lowest and the highest value that the median can have, as offsets from this node's monotonic clock. They are
   * the two middle clocks among the peers. If the peers' clocks show 10:00 and 10:02, the median is this node's own
   * clock if that lies between them, and otherwise the nearer of the two.
   */
  #lowestAheadMs = Number.NEGATIVE_INFINITY;
  #highestAheadMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, peers: Peers) {
    this.#clock = clock;
    this.#peers = peers;
  }

  /**
   * The cluster's time (the median of all nodes' clocks), in whole milliseconds since 1970. With an even number of clocks, the median is
   * the earlier of the two in the middle.
   */
  wallMs(): number {
    return this.#correctedTimeMs(this.#clock.wallMs());
  }

  /** How far this node's own clock is ahead of the cluster's; negative if it is behind. 0 if it is within `ERROR_MS_MAX`. */
  localClockSkewMs(): number {
    const ownMs = this.#clock.wallMs();
    return Math.floor(ownMs) - this.#correctedTimeMs(ownMs);
  }

  #correctedTimeMs(ownMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    const lowestMs = nowMs + this.#lowestAheadMs;
    const highestMs = nowMs + this.#highestAheadMs;
    if (ownMs < lowestMs - ERROR_MS_MAX) return Math.floor(lowestMs);
    return Math.floor(ownMs > highestMs + ERROR_MS_MAX ? highestMs : ownMs);
  }

  /** Whether this node knows a majority of the cluster's clocks. Until then, `wallMs` may be its own clock, however wrong that is. */
  get knowsMajorityOfClocks(): boolean {
    return 2 * this.#knownCount >= this.#peers.count;
  }

  /**
   * Marks all offsets as rough after the machine was suspended. The monotonic clock stood still, so the peers' clocks
   * now seem behind by the length of the suspension, and any later time in a ping is better. Until a ping arrives, the
   * cluster's time is behind too. Following the local clock instead would let a single clock that is set ahead expire
   * all values.
   */
  onWake(): void {
    for (const peer of this.#peers.all()) this.#rough.add(peer);
  }

  /** Updates the estimate of a peer's clock. `wallMs` is the time at which the peer sent the ping, by its own clock. */
  onPing(peer: Peer, wallMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    // Estimate the ping's travel time from the shortest round trip (`nearestRttMs`), because the average is inflated by
    // responses that waited while this process was paused.
    const { nearestRttMs = 0 } = peer;
    // The ping may have been delayed, in this process or on a blocked link. So trust its time only if the
    // peer has recently responded to a ping from this node.
    const isFresh = nowMs - peer.ackedPingSentAtMs <= ERROR_MS_MAX + nearestRttMs;
    const clockAheadMs = wallMs + nearestRttMs / 2 - nowMs;
    // Use a possibly delayed ping only if there is no better measurement. A delay makes a clock look slow, so keep the highest estimate.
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
