// The steps of a random history of the cluster's metadata. None takes a majority of the voters' disks.

import { CHANGE_PHASES } from '@meridian/core/cluster/placement/layout-phases';
import { optionsOf } from '@meridian/server/node/cluster.testing';
import type { Edit, Operator } from '../changes/operator.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import type { Administrator } from './administrator.ts';

const STORES_MAX = 7;
const PAUSABLE_PHASES = CHANGE_PHASES.filter((phase) => phase !== 'cleaning');

export class VoterSteps {
  readonly #operator: Operator;
  readonly #administrator: Administrator;
  readonly #snapshots = new Map<string, SimulatedDisk>();
  /** Whether the operator has asked for balanced voters, and has not asked for all stores since. */
  #isBalanced = false;
  #retired: string | undefined;
  #storesNamed = STORES_MAX;

  constructor(operator: Operator, administrator: Administrator) {
    this.#operator = operator;
    this.#administrator = administrator;
  }

  /** The steps that are possible now, by name. A repeated name makes a step more likely. */
  get possible(): readonly (readonly [string, () => Promise<void>])[] {
    const change = ['change', this.#change] as const;
    if (this.#retired !== undefined) return [change, change, ['return', this.bringBack]];
    return [
      change,
      change,
      change,
      ['retirement', this.#retire],
      ['new disk', this.#replaceDisk],
      ['rollback', this.#rollBack],
      ['partition', this.#partition],
      ...(this.#isBalanced ? ([['lost region', this.#loseRegion]] as const) : []),
    ];
  }

  takeSnapshots(): void {
    const { cluster, random } = this.#operator;
    for (const store of this.#stores)
      if (!this.#snapshots.has(store) || random.chance(0.2)) this.#snapshots.set(store, cluster.disk(store).copy());
  }

  readonly bringBack = async (): Promise<void> => {
    const store = this.#retired;
    if (store === undefined) return;
    this.#retired = undefined;
    this.#operator.tell(`${store} returns`);
    await this.#operator.restart(store);
  };

  readonly #change = async (): Promise<void> => {
    const operator = this.#operator;
    const edit = this.#drawEdit();
    let isCancelled = false;
    await operator.changeOnline(edit, async () => {
      if (operator.random.chance(0.2)) return;
      isCancelled = operator.random.chance(0.25);
      const phase = operator.random.pick(PAUSABLE_PHASES);
      await operator.pauseIn(phase, () => this.#faultInPhase(), isCancelled ? 'cancel' : 'resume');
      await operator.disturb();
    });
    if (isCancelled) return;
    if (edit.voting) this.#isBalanced = edit.voting === 'balanced';
    if (edit.remove !== undefined) this.#snapshots.delete(edit.remove);
    if (edit.remove === this.#retired) this.#retired = undefined;
  };

  #drawEdit(): Edit {
    const { random, cluster } = this.#operator;
    const voting = random.pick([undefined, this.#isBalanced ? 'all' : 'balanced', 'balanced'] as const);
    const spare = this.#stores.filter((store) => this.#storesIn(cluster.member(store).region).length > 1);
    const remove = spare.length > 0 && random.chance(0.4) ? random.pick(spare) : undefined;
    const isAdding = this.#stores.length < STORES_MAX && random.chance(0.4);
    const add = isAdding ? `${random.pick(['us', 'us', 'us', 'eu'])}-${++this.#storesNamed}` : undefined;
    // Two missing replicas of a key would block the change.
    const isRetiredRemoved = remove !== undefined && spare.includes(this.#retired ?? '');
    return { voting, add, remove: this.#retired === undefined ? remove : isRetiredRemoved ? this.#retired : undefined };
  }

  async #faultInPhase(): Promise<void> {
    const operator = this.#operator;
    const fault = operator.random.below(3);
    if (fault === 0) await this.#partition();
    else if (fault === 1 || this.#retired !== undefined) await operator.disturb();
    else {
      const store = operator.random.pick(this.#stores.filter((name) => !operator.drained.has(name)));
      await operator.untilBootstrapped();
      operator.tell(`${store} gets a new disk`);
      operator.cluster.wipe(store);
      await operator.cluster.start(store);
    }
  }

  /** Divides the nodes into any two sides. At most one of them may change the metadata. */
  readonly #partition = async (): Promise<void> => {
    const { cluster, random } = this.#operator;
    const side = this.#stores.filter(() => random.chance(0.5));
    this.#operator.tell(`cut off ${side.join(', ')}`);
    for (const one of side) for (const other of this.#stores) if (!side.includes(other)) cluster.split(one, other);
    await this.#operator.wait(random.between(2_000, 12_000));
    cluster.heal();
  };

  readonly #loseRegion = async (): Promise<void> => {
    const operator = this.#operator;
    const lost = this.#storesIn(operator.random.pick(['us', 'us', 'eu', 'ap']));
    operator.tell(`${lost.join(', ')} are down`);
    for (const store of lost) operator.cluster.crash(store);
    await this.#administrator.insistOnRevocation();
    for (const store of lost) await operator.cluster.start(store);
  };

  readonly #retire = async (): Promise<void> => {
    this.#retired = await this.#likelyVoter();
    this.#operator.cluster.crash(this.#retired);
    await this.#operator.retire(this.#retired);
  };

  readonly #replaceDisk = async (): Promise<void> => {
    const store = await this.#likelyVoter();
    this.#operator.tell(`${store} gets a new disk`);
    await this.#operator.restart(store, new SimulatedDisk());
  };

  readonly #rollBack = async (): Promise<void> => {
    const store = await this.#likelyVoter();
    this.#operator.tell(`roll ${store} back to a snapshot`);
    await this.#operator.restart(store, this.#snapshots.get(store)!.copy());
  };

  async #likelyVoter(): Promise<string> {
    const { voters } = await this.#operator.node.service.layout.agreed(optionsOf());
    return this.#operator.random.pick([...voters, ...this.#stores]);
  }

  get #stores(): readonly string[] {
    return this.#operator.cluster.simulated.members.map(({ name }) => name);
  }

  #storesIn(region: string): readonly string[] {
    return this.#stores.filter((store) => this.#operator.cluster.member(store).region === region);
  }
}
