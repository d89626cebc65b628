import type { NodeName } from '@meridian/core/base/ids';
import type { Clock } from '../../ports/clock.ts';

/** How many unanswered pings are remembered for each peer: those of ten seconds. */
const PINGS_MAX = 20;

/**
 * The pings that wait for their pongs. A ping is known by the wall time in it, which its pong echoes. A peer can owe several, because a round
 * trip may take longer than the interval between pings.
 */
export class UnansweredPings {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** For each node, a map from the wall time in a ping to the monotonic time of sending, oldest first. */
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

  /** Forgets the ping and all before it. Returns its round trip in milliseconds, or `undefined` if it is not known. */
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
