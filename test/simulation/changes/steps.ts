// The steps of a random history. Each is what the manual allows in the cluster's present state, so none may lose or revive a key.

import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import type { Layout, Placement } from '@meridian/core/cluster/placement/layout';
import { CHANGE_PHASES } from '@meridian/core/cluster/placement/layout-phases';
import { optionsOf } from '@meridian/server/node/cluster.testing';
import { ownDisk } from '../cluster/member.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import type { Edit, OldMachine, Operator } from './operator.ts';

const STORES_MAX = 6;
const KEYS = Array.from({ length: 40 }, (_none, at) => `key-${at}`);
const PAUSABLE_PHASES = CHANGE_PHASES.filter((phase) => phase !== 'cleaning');

export interface Step {
  readonly name: string;
  readonly weight: number;
  readonly isPossible: () => boolean;
  readonly take: () => Promise<void>;
}

/** A store that a change has removed, with its disk. */
interface Removed {
  readonly store: string;
  readonly disk: SimulatedDisk;
}

export class Steps {
  /** Copies of the disks, by store. */
  readonly #snapshots = new Map<string, SimulatedDisk>();
  readonly #operator: Operator;
  readonly #placements: readonly Placement[];
  #retired: string | undefined;
  #removed: Removed | undefined;
  /** The store that the last change was to remove, as it was before that change. */
  #gone: OldMachine | undefined;
  /** A store that has returned during a layout change, and has no clients yet. */
  #returning: string | undefined;
  #storesNamed = STORES_MAX;

  /** The namespaces are moved among `placements`. Either all have three replicas or more, or all have one. */
  constructor(operator: Operator, placements: readonly Placement[]) {
    this.#operator = operator;
    this.#placements = placements;
  }

  /** Chooses one of the steps that are possible now. */
  draw(): Step {
    const isWhole = (): boolean => this.#retired === undefined;
    const maySpareOne = (): boolean => isWhole() && this.#isReplicated;
    const steps: readonly Step[] = [
      step('edited file', 4, isWhole, this.#restartWithEditedFile),
      step('new address', 3, maySpareOne, () => this.#operator.replaceMachine(this.#anyStore())),
      step('online change', isWhole() ? 4 : 10, () => true, this.#online),
      step('second attempt', 2, () => isWhole() && this.#stores.length < STORES_MAX, this.#cancelAndTryAgain),
      step(
        'removed node',
        6,
        () => this.#gone !== undefined && !this.#stores.includes(this.#gone.store),
        () => this.#operator.startRemoved(this.#gone!),
      ),
      step('move', 2, () => true, this.#move),
      step('retirement', 6, maySpareOne, this.#retire),
      step('return', 2, () => !isWhole(), this.bringBack),
      step('rollback', 2, () => maySpareOne() && this.#storesWithSnapshot.length > 0, this.#rollBack),
      step('new disk', 1, maySpareOne, this.#replaceDisk),
      step('refill', 1, maySpareOne, () => this.#operator.refill(this.#anyStore())),
    ];
    const possible = steps.filter(({ isPossible }) => isPossible());
    return this.#operator.random.pick(possible.flatMap((one) => Array.from({ length: one.weight }, () => one)));
  }

  /** The application writes and deletes keys, and a snapshot may be taken in between. */
  async work(share = 0.3): Promise<void> {
    const operator = this.#operator;
    const { random, application } = operator;
    await application.put(KEYS.filter(() => random.chance(share)));
    await operator.wait(1_000);
    for (const member of operator.cluster.simulated.alive)
      if (!this.#snapshots.has(member.name) || random.chance(0.2))
        this.#snapshots.set(member.name, ownDisk(member).copy());
    const deleted = KEYS.filter(() => random.chance(0.3));
    if (random.chance(0.85)) await operator.deleteForGood(deleted);
    else await application.delete(deleted);
    await operator.wait(1_000);
  }

  /** Starts the retired store, if there is one. */
  readonly bringBack = async (): Promise<void> => {
    const store = this.#retired;
    if (store === undefined) return;
    this.#retired = undefined;
    const hasNewDisk = this.#operator.random.chance(0.15);
    this.#operator.tell(`${store} returns${hasNewDisk ? ' with a new disk' : ''}`);
    await this.#operator.restart(store, hasNewDisk ? new SimulatedDisk() : undefined);
  };

  /** Some nodes run for a while with a file that nobody has applied. One of them may also have lost its disk. */
  readonly #restartWithEditedFile = async (): Promise<void> => {
    const operator = this.#operator;
    const { cluster, random } = operator;
    const edit = this.#drawEdit(true);
    const edited = operator.fileAfter(edit);
    const file = random.chance(0.3) ? withRenamedRegion(edited, random.pick(edited.regions).name) : edited;
    const share = random.pick([0.5, 1]);
    const members = cluster.simulated.members.filter(({ name }) => name !== edit.remove && random.chance(share));
    await operator.restartAll(file, members);
    await operator.settle();
    // An empty disk has no address of a store that its file omits.
    if (this.#isReplicated && members.length > 0 && edit.remove === undefined && random.chance(0.5))
      await operator.restart(random.pick(members).name, new SimulatedDisk());
    await this.work();
    if (random.chance(0.5)) await operator.check();
    await operator.restartAll(undefined, members);
    await operator.settle();
  };

  /** The added store has copied keys that are deleted before it is added again. */
  readonly #cancelAndTryAgain = async (): Promise<void> => {
    const operator = this.#operator;
    const { add, disk = new SimulatedDisk() } = this.#drawEdit(false);
    const phase = operator.random.pick(['copying', 'both', 'rewriting'] as const);
    await operator.changeOnline({ add, disk }, () => operator.pauseIn(phase, () => operator.wait(3_000), 'cancel'));
    await this.work();
    await operator.changeOnline({ add, disk });
    this.#forget({ add });
  };

  readonly #online = async (): Promise<void> => {
    const isRetiredRemoved = this.#isSpare(this.#retired) && this.#operator.random.chance(0.6);
    const edit = isRetiredRemoved ? { remove: this.#retired } : this.#drawEdit(true);
    const { cluster } = this.#operator;
    if (edit.remove)
      this.#gone = { store: edit.remove, disk: cluster.disk(edit.remove).copy(), file: cluster.simulated.layout };
    const store = isRetiredRemoved ? undefined : edit.remove;
    const removed = store && { store, disk: this.#operator.cluster.disk(store) };
    await this.#operator.changeOnline(edit, () => this.#interrupt(edit.remove));
    this.#forget(edit);
    if (removed && !this.#stores.includes(removed.store)) this.#removed = removed;
  };

  readonly #move = (): Promise<void> =>
    this.#operator.move(this.#operator.random.pick(this.#placements.filter(this.#fits)), () => this.#interrupt());

  /** Pauses the running change in some phase, for deletes or for the retired store's return. */
  async #interrupt(leaving?: string): Promise<void> {
    const operator = this.#operator;
    const { random } = operator;
    if (random.chance(this.#retired === undefined ? 0.7 : 0.25)) return;
    const work = async (): Promise<void> => {
      if (this.#retired === undefined || random.chance(0.3)) await this.work(0.1);
      const store = this.#retired;
      if (store === undefined) return;
      this.#retired = undefined;
      operator.tell(`${store} returns`);
      await operator.cluster.start(store);
      await operator.disturb();
      await operator.wait(random.between(0, 15_000));
      if (store !== leaving) this.#returning = store;
    };
    // The earlier phases last longer, or would be over before they are noticed.
    const phase = random.chance(0.4) ? 'announced' : random.pick(PAUSABLE_PHASES);
    await operator.pauseIn(phase, work, random.chance(0.15) && phase !== 'switched' ? 'cancel' : 'resume');
  }

  /** Call it after each step. */
  async settle(): Promise<void> {
    if (this.#returning !== undefined) await this.#operator.welcomeBack(this.#returning);
    this.#returning = undefined;
  }

  readonly #retire = async (): Promise<void> => {
    this.#retired = this.#anyStore();
    this.#operator.cluster.crash(this.#retired);
    await this.#operator.retire(this.#retired);
  };

  readonly #rollBack = (): Promise<void> => {
    const store = this.#operator.random.pick(this.#storesWithSnapshot);
    this.#operator.tell(`roll ${store} back to a snapshot`);
    return this.#operator.restart(store, this.#snapshots.get(store)!.copy());
  };

  /**
   * Rolls most voters back together, which loses acknowledged writes. A store that has seen later writes is reachable,
   * so the loss must be reported. No key can be judged afterwards.
   */
  async rollBackMajority(): Promise<void> {
    const operator = this.#operator;
    const { cluster, random } = operator;
    const { voters } = await operator.node.service.layout.agreed(optionsOf());
    const stores = random.shuffled(voters).slice(0, majoritySize(voters.length));
    const disks = stores.map((store) => cluster.disk(store).copy());
    await this.work(1);
    // Every store takes part in this write, even one that holds none of the keys.
    await operator.node.service.namespaces.put('later', {}, optionsOf());
    await operator.wait(2_000);
    operator.tell(`roll ${stores.join(', ')} back to snapshots`);
    for (const store of stores) cluster.crash(store);
    for (const [at, store] of stores.entries()) {
      cluster.member(store).disk = disks[at]!;
      await cluster.start(store);
    }
    await operator.until('a report of the loss', () =>
      cluster.simulated.alive.every(({ process }) => process!.node.metrics().openLosses > 0),
    );
    await operator.acceptLoss();
    // The snapshots may have brought back deleted keys, which the other stores then seem to have lost.
    for (const { storeName } of cluster.simulated.members) cluster.simulated.withLostRows.add(storeName);
  }

  readonly #replaceDisk = (): Promise<void> => {
    const store = this.#anyStore();
    this.#operator.tell(`${store} gets a new disk`);
    return this.#operator.restart(store, new SimulatedDisk());
  };

  /** Adds a store, removes one, or does both. An added store may be one that was removed, with its old disk. */
  #drawEdit(mayRemove: boolean): Edit {
    const { random, cluster } = this.#operator;
    if (this.#removed && random.chance(0.6)) return { add: this.#removed.store, disk: this.#removed.disk };
    const spare = mayRemove ? this.#stores.filter((store) => store !== this.#retired && this.#isSpare(store)) : [];
    const isFull = this.#stores.length >= STORES_MAX;
    const remove = spare.length > 0 && (isFull || random.chance(0.4)) ? random.pick(spare) : undefined;
    const region = random.pick(cluster.simulated.layout.regions).name;
    return { remove, add: remove && random.chance(0.8) ? undefined : `${region}-${++this.#storesNamed}` };
  }

  #forget({ add, remove }: Edit): void {
    if (add === this.#removed?.store) this.#removed = undefined;
    if (remove !== undefined && !this.#stores.includes(remove)) this.#snapshots.delete(remove);
    if (!this.#stores.includes(this.#retired ?? '')) this.#retired = undefined;
  }

  get #stores(): readonly string[] {
    return this.#operator.cluster.simulated.members.map(({ name }) => name);
  }

  get #storesWithSnapshot(): readonly string[] {
    return this.#stores.filter((store) => this.#snapshots.has(store));
  }

  #anyStore(): string {
    return this.#operator.random.pick(this.#stores);
  }

  get #isReplicated(): boolean {
    return Object.values(this.#placements[0]!).reduce((sum: number, count) => sum + Number(count), 0) > 1;
  }

  /** Whether the store's region keeps enough stores without it for the replicas of all namespaces. */
  #isSpare(store: string | undefined): boolean {
    if (store === undefined) return false;
    const { region } = this.#operator.cluster.member(store);
    const counts = this.#operator.node.service.namespaces
      .all()
      .map(({ placement }) => (placement === 'all' ? 1 : (placement[region] ?? 0)));
    return this.#stores.length > 3 && this.#countIn(region) > Math.max(1, ...counts);
  }

  readonly #fits = (placement: Placement): boolean =>
    Object.entries(placement).every(([region, count]) => this.#countIn(region) >= Number(count));

  #countIn(region: string): number {
    return this.#operator.cluster.simulated.members.filter((member) => member.region === region).length;
  }
}

function withRenamedRegion(file: Layout, name: string): Layout {
  return JSON.parse(JSON.stringify(file).replaceAll(`"${name}"`, '"renamed"')) as Layout;
}

function step(name: string, weight: number, isPossible: () => boolean, take: () => Promise<void>): Step {
  return { name, weight, isPossible, take };
}
