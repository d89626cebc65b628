import type { Member } from '../../cluster/member.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { ALL_NAMESPACES, SINGLE_NAMESPACE, type SimulatedNamespace, STRONG_NAMESPACES } from '../../cluster/targets.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { KeysInChange } from '../../runner/parts.ts';
import type { Clients } from './clients.ts';

const WRITERS = 3;
/** Registers that other clients use all the time. */
const HOT_KEYS = ['r0', 'r1', 'r2'];
/** More often the one whose keys are on one store only. */
const NAMESPACES = [...ALL_NAMESPACES, SINGLE_NAMESPACE, SINGLE_NAMESPACE, SINGLE_NAMESPACE];

/**
 * Writes keys while the layout changes that nobody uses again. The next request would repair what a change has lost of a hot key. At the
 * end of a run, the oracle looks for all writes.
 */
export class QuietKeys implements KeysInChange {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #clients: Clients;
  #count = 0;

  constructor(cluster: SimulatedCluster, random: SeededRandom, clients: Clients) {
    this.#cluster = cluster;
    this.#random = random;
    this.#clients = clients;
  }

  /** Writes until `isOver`. */
  async run(isOver: () => boolean): Promise<void> {
    await Promise.all(Array.from({ length: WRITERS }, () => this.#write(isOver)));
  }

  async #write(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      await this.#cluster.time.sleep(this.#random.between(20, 800));
      await this.writeAt(this.#random.pick(this.#cluster.inUse), this.#random.pick(NAMESPACES));
    }
  }

  /** Writes a new key. Some keys of eventual namespaces are deleted soon after. */
  async writeAt(member: Member, namespace: SimulatedNamespace): Promise<void> {
    this.#count += 1;
    const key = `quiet${this.#count}`;
    if (namespace.mode === 'strong') {
      await this.#clients.strong.write(member, { namespace, key });
      return;
    }
    const level = this.#random.pick(['eventual', 'quorum'] as const);
    await this.#clients.write(member, namespace, key, level);
    if (this.#random.chance(0.5)) return;
    await this.#cluster.time.sleep(this.#random.between(0, 2_000));
    await this.#clients.remove(this.#random.pick(this.#cluster.inUse), namespace, key, level);
  }

  /** Reads and writes busy registers at one node. The history shows if it took other replicas for a majority than the rest. */
  async useBusyAt(member: Member): Promise<void> {
    const { strong } = this.#clients;
    const places = STRONG_NAMESPACES.flatMap((namespace) => HOT_KEYS.map((key) => ({ namespace, key })));
    await Promise.all(
      places.map((place) => (this.#random.chance(0.5) ? strong.read(member, place) : strong.write(member, place))),
    );
  }
}
