import { MeridianError } from '@meridian/core/base/errors';
import { isSamePlacement, type Placement } from '@meridian/core/cluster/placement/layout';
import { CHANGE_PHASES, type LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SimulatedNamespace } from '../cluster/targets.ts';
import { untilChanged } from '../cluster/waits.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Fault, Run } from '../runner/parts.ts';
import { steerAtRandom } from './layout-steering.ts';

const APPLY_MS = 4_000;

/** Changes the placements of namespaces again and again. Some changes are paused or cancelled. */
export class NamespaceMoves implements Fault {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #tell: (line: string) => void;
  readonly #movable: readonly SimulatedNamespace[];
  /** That of the last change, when the present one began. */
  #epoch = 0;
  #isOver = false;

  constructor({ cluster, tell, workloads }: Run, random: SeededRandom) {
    this.#movable = workloads.flatMap(({ namespaces }) => namespaces).filter(({ placement }) => placement !== 'all');
    this.#cluster = cluster;
    this.#random = random;
    this.#tell = tell;
  }

  finish(): Promise<void> {
    return untilChanged(this.#cluster, () => !this.#cluster.isChanging);
  }

  stop(): void {
    this.#isOver = true;
  }

  async run(): Promise<void> {
    while (!this.#isOver) {
      await this.#cluster.time.sleep(this.#random.between(0, 1_500));
      if (this.#isOver) return;
      if (this.#cluster.isChanging) continue;
      this.#cluster.isChanging = true;
      await this.#move(this.#random.pick(this.#movable));
      this.#cluster.isChanging = false;
    }
  }

  async #move({ name, placement: first }: SimulatedNamespace): Promise<void> {
    const { time, moved } = this.#cluster;
    const [before = first] = moved.get(first) ?? [];
    const after = this.#otherThan(before);
    this.#epoch = Math.max(this.#epoch, ...this.#progress().map(({ epoch }) => epoch));
    this.#tell(`move ${name} to ${JSON.stringify(after)}`);
    // From here on the request may take effect at any time.
    moved.set(first, [before, after]);
    while (!(await this.#request(name, after))) {
      if (this.#isOver && !this.#mayHaveBegun()) {
        moved.set(first, [before]);
        return;
      }
      await time.sleep(300);
    }
    const steered = steerAtRandom(
      this.#cluster,
      this.#random.fork(),
      this.#tell,
      () => this.#phase(),
      () => this.#isComplete(),
    );
    while (!this.#isComplete()) await time.sleep(100);
    await steered;
    const reached = this.#placementOf(name) ?? after;
    moved.set(first, [reached]);
    this.#cluster.mayGoBack = false;
    this.#tell(`${name} is at ${JSON.stringify(reached)}`);
  }

  #progress() {
    return this.#cluster.alive.flatMap(({ process }) => process?.node.layoutProgress ?? []);
  }

  #mayHaveBegun(): boolean {
    return this.#progress().some(({ phase, epoch }) => phase !== 'stable' || epoch > this.#epoch);
  }

  /** The furthest phase that any node knows of. */
  #phase(): LayoutPhase {
    const phases = this.#progress().map(({ phase }) => CHANGE_PHASES.indexOf(phase));
    return CHANGE_PHASES[Math.max(...phases)] ?? 'stable';
  }

  /** Whether all nodes know that the change has ended. */
  #isComplete(): boolean {
    const { members } = this.#cluster;
    return members.every(({ process }) => {
      const { phase, epoch, unfinishedStores } = process?.node.layoutProgress ?? {
        phase: undefined,
        epoch: 0,
        unfinishedStores: [],
      };
      return phase === 'stable' && epoch > this.#epoch + 1 && unfinishedStores.length === 0;
    });
  }

  #placementOf(name: string): Placement | undefined {
    const known = this.#cluster.alive.flatMap(({ process }) => process?.node.service.namespaces.all() ?? []);
    return known.find((namespace) => namespace.name === name)?.placement;
  }

  /** Whether the change has begun. */
  async #request(name: string, placement: Placement): Promise<boolean> {
    if (this.#mayHaveBegun()) return true;
    const process = this.#random.pick(this.#cluster.members).process;
    if (!process) return false;
    const options = { requestId: 'move', level: 'strong', timeoutMs: APPLY_MS } as const;
    // A process that crashes never responds.
    const silence = this.#cluster.time.sleep(2 * APPLY_MS).then(() => undefined);
    try {
      return (
        (await Promise.race([process.node.service.namespaces.put(name, { placement }, options), silence])) !== undefined
      );
    } catch (error) {
      if (!(error instanceof MeridianError)) throw error;
      return false;
    }
  }

  /** Up to as many replicas in each region as it has stores. At least two, because the disk of an only one may be lost. */
  #otherThan(before: Placement): Placement {
    for (;;) {
      const counts = this.#cluster.layout.regions.map(({ name, stores }) => {
        const count = this.#random.chance(0.5) ? 1 + this.#random.below(stores.length) : 0;
        return [name, count] as const;
      });
      const placement: Placement = Object.fromEntries(counts.filter(([, count]) => count > 0));
      const replicas = counts.reduce((sum, [, count]) => sum + count, 0);
      if (replicas > 1 && !isSamePlacement(placement, before)) return placement;
    }
  }
}
