import type { NodeName } from '@meridian/core/base/ids';
import type { Clock } from '../../ports/clock.ts';

/** The maximum number of outstanding pings tracked per peer: ten seconds' worth. */
const PINGS_MAX = 20;

/**
 * Tracks the pings that are awaiting a pong. A ping is identified by its wall time, which the pong echoes. Several
 * can be outstanding per peer, because a round trip may take longer than the ping interval.
 */
export class UnansweredPings {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** For each node, a map from a ping's wall time to its monotonic send time, oldest first. */
  readonly #sent = new Map<NodeName, Map<number, number>>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  add(node: NodeName, wallMs: number): void {
    let sent = this.#sent.get(node);
    if (!sent) {
      sent = new Map();
      this.#sent.set(node, sent);
    }
    // A wall time can repeat after the clock was set back. The later ping then replaces the earlier.
    sent.delete(wallMs);
    sent.set(wallMs, this.#clock.monotonicMs());
    for (const earliest of sent.keys()) {
      if (sent.size <= PINGS_MAX) break;
      sent.delete(earliest);
    }
  }

  has(node: NodeName, wallMs: number): boolean {
    return this.#sent.get(node)?.has(wallMs) ?? false;
  }

  /** Discards the ping and all earlier ones. Returns its round-trip time in milliseconds, or `undefined` if the ping is unknown. */
  onPong(node: NodeName, wallMs: number): number | undefined {
    const sent = this.#sent.get(node);
    const sentAtMs = sent?.get(wallMs);
    if (!sent || sentAtMs === undefined) return undefined;
    for (const earlier of sent.keys()) {
      sent.delete(earlier);
      if (earlier === wallMs) break;
    }
    return this.#clock.monotonicMs() - sentAtMs;
  }
}
