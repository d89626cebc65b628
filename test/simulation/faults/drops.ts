import { CHOSEN_VALUE_DELAY_MS_MAX } from '@meridian/server/node/runtime/limits';
import { Requests } from '../cluster/requests.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SimulatedNamespace } from '../cluster/targets.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';

/**
 * Drops namespaces while clients use them, and restores them. All acknowledged writes must be there at the end, as if no
 * namespace had been dropped.
 */
export class Drops implements Fault {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #tell: (line: string) => void;
  readonly #candidates: readonly SimulatedNamespace[];
  #isOver = false;

  constructor({ cluster, trace, tell, workloads }: Run, random: SeededRandom) {
    this.#candidates = workloads.flatMap(({ namespaces }) => namespaces).filter(({ name }) => name !== 'default');
    this.#cluster = cluster;
    this.#random = random;
    this.#requests = new Requests(cluster, trace);
    this.#tell = tell;
  }

  async run(): Promise<void> {
    while (!this.#isOver) {
      await this.#cluster.time.sleep(this.#random.between(200, 2_000));
      if (this.#isOver) return;
      const { name } = this.#random.pick(this.#candidates);
      const member = this.#random.pick(this.#cluster.members);
      this.#tell(`drop ${name} at ${member.name}`);
      await this.#requests.ask(member, (node) => node.service.drops.drop(name, this.#requests.options('strong')));
      await this.#cluster.time.sleep(this.#random.between(0, 2_000));
      for (let tries = 0; tries < 5 && !(await this.#restore(name)); tries++) await this.#cluster.time.sleep(100);
    }
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Restores all namespaces. */
  async finish(): Promise<void> {
    // By then, a drop with an unknown outcome has either taken effect or never will.
    await this.#cluster.time.sleep(CHOSEN_VALUE_DELAY_MS_MAX + 2_000);
    for (const { name } of this.#candidates) while (!(await this.#restore(name))) await this.#cluster.time.sleep(100);
  }

  /** Returns whether the namespace exists. */
  async #restore(name: SimulatedNamespace['name']): Promise<boolean> {
    const member = this.#random.pick(this.#cluster.members);
    const outcome = await this.#requests.ask(member, (node) =>
      node.service.drops.restore(name, undefined, this.#requests.options('strong')),
    );
    this.#tell(`restore ${name} at ${member.name}: ${outcome.kind === 'refused' ? outcome.code : outcome.kind}`);
    return outcome.kind === 'answered' || (outcome.kind === 'refused' && outcome.code === 'NAMESPACE_CONFLICT');
  }
}
