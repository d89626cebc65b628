import type { RegionName } from '@meridian/core/base/ids';
import type { Member } from '../../cluster/member.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';

/** A load balancer. It sends a client to any ready node of its region, or else to one of another region. */
export class Balancer {
  /** The nodes that are stopping, down or starting. */
  readonly unready = new Set<Member>();
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;

  constructor(cluster: SimulatedCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  nodeFor(region: RegionName): Member {
    const ready = this.#cluster.members.filter((member) => !this.unready.has(member));
    const near = ready.filter((member) => member.region === region);
    return this.#random.pick(near.length > 0 ? near : ready);
  }
}
