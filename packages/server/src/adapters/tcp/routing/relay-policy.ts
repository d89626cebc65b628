import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { mayRelay } from '@meridian/core/cluster/placement/relays';
import type { Clock } from '../../../ports/clock.ts';
import type { TcpLimits } from '../limits.ts';
import type { PeerLink } from '../peer-link.ts';

interface RelayPolicyParts {
  readonly node: NodeName;
  readonly clock: Clock;
  readonly limits: TcpLimits;
  readonly live: ReadonlyMap<NodeName, PeerLink>;
  readonly relayRegions: readonly string[] | undefined;
  readonly regionOf: (node: NodeName) => RegionName;
  /** Lower is better. */
  readonly gradeOf: (node: NodeName) => number;
  /** Whether this node can relay another connection. */
  readonly hasRoom: () => boolean;
}

/** Decides which nodes may relay a connection, and in which order they are tried. */
export class RelayPolicy {
  readonly #parts: RelayPolicyParts;

  constructor(parts: RelayPolicyParts) {
    this.#parts = parts;
  }

  /** The nodes that may carry a connection to this one. Those of a third region come first: the others likely share the link that is down. */
  relaysTo(node: NodeName): readonly NodeName[] {
    const ends = [this.#parts.regionOf(this.#parts.node), this.#parts.regionOf(node)] as const;
    const isAtEnd = (relay: NodeName): number => Number(ends.includes(this.#parts.regionOf(relay)));
    const { gradeOf } = this.#parts;
    return [...this.#parts.live.keys()]
      .filter((relay) => relay !== node && this.#isDirect(relay) && this.mayRelay(relay, node))
      .sort((one, other) => gradeOf(one) - gradeOf(other) || isAtEnd(one) - isAtEnd(other));
  }

  mayCarry(from: NodeName, to: NodeName): boolean {
    return this.#parts.hasRoom() && this.#isDirect(to) && this.mayRelay(this.#parts.node, from, to);
  }

  /** Both ends and the relay check this, so the strictest of their cluster files holds. */
  mayRelay(relay: NodeName, one: NodeName, other = this.#parts.node): boolean {
    return mayRelay(
      this.#parts.regionOf(relay),
      [this.#parts.regionOf(one), this.#parts.regionOf(other)],
      this.#parts.relayRegions,
    );
  }

  /** Whether the node has just been heard on a direct connection, so that this one can be a leg of a detour. */
  #isDirect(node: NodeName): boolean {
    const link = this.#parts.live.get(node);
    if (!link || link.via) return false;
    const { isAwaitingData, heardAtMs } = link.main;
    return !isAwaitingData || this.#parts.clock.monotonicMs() - heardAtMs < this.#parts.limits.redialMs;
  }
}
