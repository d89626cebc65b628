import { UNFLAGGED_MS } from '../runtime/limits.ts';

/**
 * Counts the notices of chosen values on one connection. A ping vouches that this node has all values that the peer had chosen before,
 * but a notice may be lost. So each notice and each ping says how many were sent, and a gap in these numbers shows a loss.
 */
export class NoticeCount {
  sent = 0;
  #known = 0;
  #gapAtMs = Number.NEGATIVE_INFINITY;

  /** Call it for each notice, with the number in it. Nodes of earlier releases send no number. */
  onNotice(number: number | undefined, nowMs: number): void {
    if (number === undefined) return;
    this.onCount(number - 1, nowMs);
    this.#known = Math.max(this.#known, number);
  }

  /** Call it when the peer says how many notices it has sent. */
  onCount(count: number, nowMs: number): void {
    if (count <= this.#known) return;
    this.#known = count;
    this.#gapAtMs = nowMs;
  }

  /** Whether a notice was lost whose value replication may not have brought by `atMs`. */
  hasGapAt(atMs: number): boolean {
    return atMs < this.#gapAtMs + UNFLAGGED_MS;
  }
}
