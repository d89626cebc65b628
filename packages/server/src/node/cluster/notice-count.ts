import { CHOSEN_VALUE_DELAY_MS_MAX } from '../runtime/limits.ts';

/**
 * Detects lost notices on one connection. A *notice* is the message by which a proposer tells a replica that Paxos has
 * chosen a value. When a ping arrives, this node assumes that it has the notices of all values that the peer had chosen
 * before, which is wrong if one was lost. So each notice and each ping carries the number of notices sent, and a gap in
 * these numbers reveals a loss.
 */
export class NoticeCount {
  /** The number of notices that this node has sent to the peer. */
  sent = 0;
  /** The number of notices that the peer is known to have sent. */
  #peerSentCount = 0;
  #gapAtMs = Number.NEGATIVE_INFINITY;

  /** Call this for each notice, with the number that it carries. */
  onNotice(number: number, nowMs: number): void {
    this.onCount(number - 1, nowMs);
    this.#peerSentCount = Math.max(this.#peerSentCount, number);
  }

  /** Call this when the peer reports how many notices it has sent. */
  onCount(count: number, nowMs: number): void {
    if (count <= this.#peerSentCount) return;
    this.#peerSentCount = count;
    this.#gapAtMs = nowMs;
  }

  /**
   * Whether this node may still lack the value of a lost notice at `atMs`. Replication delivers the value too, but up
   * to `CHOSEN_VALUE_DELAY_MS_MAX` later.
   */
  hasGapAt(atMs: number): boolean {
    return atMs < this.#gapAtMs + CHOSEN_VALUE_DELAY_MS_MAX;
  }
}
