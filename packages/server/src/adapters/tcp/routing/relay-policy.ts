import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { mayRelay } from '@meridian/core/cluster/placement/relays';
import type { Clock } from '../../../ports/clock.ts';
import type { TcpLimits } from '../limits.ts';
import type { PeerLink } from '../peer-link.ts';

interface RelayPolicyDependencies {
  readonly node: NodeName;
  readonly clock: Clock;
  readonly limits: TcpLimits;
  /** The links to the peers that are up. A link's `via` is its relay, if it has one. */
  readonly liveLinks: ReadonlyMap<NodeName, PeerLink>;
  /** The regions whose nodes may relay. `undefined` means all. */
  readonly relayRegions: readonly string[] | undefined;
  readonly regionOf: (node: NodeName) => RegionName;
  /** Rates how well a node has been delivering messages. Lower is better. */
  readonly gradeOf: (node: NodeName) => number;
  /** Whether this node can relay another connection. */
  readonly hasRoom: () => boolean;
}

/**
 * If the direct link between two nodes fails, a third node can *relay* their connection. This class decides which nodes
 * may do so, and in which order they are tried.
 */
export class RelayPolicy {
  readonly #dependencies: RelayPolicyDependencies;

  constructor(dependencies: RelayPolicyDependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * The nodes that may relay a connection to `node`, best grade first. Among equal grades, nodes in a third region
   * come first, because nodes in the regions of the two ends probably share the failed link.
   */
  relaysTo(node: NodeName): readonly NodeName[] {
    const ends = [this.#dependencies.regionOf(this.#dependencies.node), this.#dependencies.regionOf(node)] as const;
    const isInEndRegion = (relay: NodeName): number => Number(ends.includes(this.#dependencies.regionOf(relay)));
    const { gradeOf } = this.#dependencies;
    return [...this.#dependencies.liveLinks.keys()]
      .filter((relay) => relay !== node && this.#isUsableHop(relay) && this.mayRelay(relay, node))
      .sort((one, other) => gradeOf(one) - gradeOf(other) || isInEndRegion(one) - isInEndRegion(other));
  }

  /** Whether this node agrees to relay a connection between two other nodes. */
  mayRelayBetween(from: NodeName, to: NodeName): boolean {
    return this.#dependencies.hasRoom() && this.#isUsableHop(to) && this.mayRelay(this.#dependencies.node, from, to);
  }

  /**
   * Whether the region of `relay` may carry traffic between the nodes `one` and `other`. Both ends and the relay run
   * this check, so the strictest of their cluster files applies.
   */
  mayRelay(relay: NodeName, one: NodeName, other = this.#dependencies.node): boolean {
    return mayRelay(
      this.#dependencies.regionOf(relay),
      [this.#dependencies.regionOf(one), this.#dependencies.regionOf(other)],
      this.#dependencies.relayRegions,
    );
  }

  /**
   * Whether the connection to the node can be one hop of a relayed route: it is direct, and either awaits no response
   * or has received data recently.
   */
  #isUsableHop(node: NodeName): boolean {
    const link = this.#dependencies.liveLinks.get(node);
    if (!link || link.via) return false;
    const { isAwaitingData, receivedAtMs } = link.main;
    return (
      !isAwaitingData ||
      this.#dependencies.clock.monotonicMs() - receivedAtMs < this.#dependencies.limits.redialAfterSilenceMs
    );
  }
}
