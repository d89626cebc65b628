import { buildLayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Layout, LayoutNode, Placement } from '@meridian/core/cluster/placement/layout';
import type { LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import { withStoreHistory } from '@meridian/core/cluster/placement/plan/continued-layout';
import type { Voting } from '@meridian/core/cluster/placement/voters';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import { codeOf, layoutOf, optionsOf, type Regions, TestCluster } from '@meridian/server/node/cluster.testing';
import type { LayoutAgreement } from '@meridian/server/node/layout/layout-agreement';
import type { MeridianNode } from '@meridian/server/node/node';
import type { LayoutAction } from '@meridian/server/node/service/layout';
import type { NodeComponents } from '@meridian/server/node/wiring/connect-components';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import { until } from '../cluster/waits.ts';
import { BAD_REPLICA_HARMS_NONE } from '../ending/false-alarms.ts';
import { withPrivateFields } from '../ending/private-fields.ts';
import type { Outcome } from '../kinds.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { CALM } from '../ports/simulated-network.ts';
import type { SimulatedDisk } from '../ports/simulated-store.ts';
import { VirtualTime } from '../ports/virtual-time.ts';
import { Application, insist, MODES, type Mode } from './application.ts';

/** A run lasts many minutes, in which idle nodes ping each other. */
const EVENTS_MAX = 20_000_000;
const STEP_MS_MAX = 90_000;
/** A healthy cluster has garbage-collected its tombstones by then. */
const COLLECTED_MS = 12_000;
/** The others consider a store down by then, and accept its retirement. */
const NOTICED_MS = 5_000;
/** Time for a store that has started to find out that it must bootstrap, and for the last writes to replicate. */
const QUIET_MS = 4_000;

/** A replica that has missed a strong write learns of it within 6 s. If its floor is higher, it then reads the key within 5 s. */
const REPLICATED_MS = 12_000;

/** The edit of a cluster file. */
export interface Edit {
  readonly add?: string | undefined;
  readonly remove?: string | undefined;
  /** The disk of the added store. By default an empty one. */
  readonly disk?: SimulatedDisk | undefined;
  readonly voting?: Voting | undefined;
}

/** A machine that knows nothing of the layout change that has removed it. */
export interface OldMachine {
  readonly store: string;
  readonly disk: SimulatedDisk;
  readonly file: Layout;
}

/** Follows the procedures of the manual on a cluster, while an application uses it. */
export class Operator {
  readonly cluster: TestCluster;
  readonly random: SeededRandom;
  readonly application: Application;
  readonly story: string[] = [];
  /** Nodes that are joining, leaving or returning. Clients do not use them. */
  readonly drained = new Set<string>();
  isTroubled = false;

  constructor(regions: Regions, seed = 1) {
    this.random = new SeededRandom(seed);
    this.cluster = new TestCluster(regions, this.random.fork(), new VirtualTime(EVENTS_MAX));
    this.cluster.simulated.removeEveryMs = 1_000;
    this.cluster.simulated.tombstonesKeptMs = 300;
    this.application = new Application(this.cluster, this.random.fork(), () => this.#inUse);
  }

  get #inUse(): readonly Member[] {
    return this.cluster.simulated.alive.filter(({ name }) => !this.drained.has(name));
  }

  /** The node that gets the operator's commands. */
  get node(): MeridianNode {
    return this.#inUse[0]!.process!.node;
  }

  /** Starts the cluster, creates both namespaces, and runs `history` in virtual time. */
  async play(placement: Placement, history: () => Promise<void>): Promise<void> {
    const { cluster } = this;
    const { promise: played, resolve, reject } = Promise.withResolvers<void>();
    cluster.simulated.onBrokenInvariant = (line) => reject(new Error(line));
    const begin = async (): Promise<void> => {
      await cluster.startAll();
      for (const mode of MODES) await this.node.service.namespaces.put(mode, { placement, mode }, optionsOf());
      await this.wait(1_000);
    };
    void begin().then(history).then(resolve).catch(reject);
    let isOver = false;
    void played.catch(() => undefined).finally(() => (isOver = true));
    await cluster.time.run(() => isOver);
    await played;
  }

  /** Like `play`, but returns a failure with its story. */
  failureOf(placement: Placement, history: () => Promise<void>): Promise<Outcome['failure']> {
    return this.play(placement, history).then(
      () => undefined,
      (error: unknown) => ({
        message: String(error instanceof InvariantBroken ? error.message : (error as Error).stack),
        story: [...this.story, ...this.cluster.simulated.log].sort((a, b) => parseInt(a, 10) - parseInt(b, 10)),
      }),
    );
  }

  tell(line: string): void {
    this.story.push(`${Math.round(this.cluster.time.nowMs)} ${line}`);
  }

  wait(ms: number): Promise<void> {
    return this.cluster.time.sleep(Math.max(0, ms));
  }

  until(what: string, isSo: () => boolean): Promise<void> {
    const states = () =>
      this.cluster.simulated.alive
        .flatMap(({ name, process }) => {
          const jobs = process!.node.metrics().jobs();
          return jobs.flatMap((job) => (job.state === 'idle' ? [] : `${name} ${job.name}: ${job.lastError}`));
        })
        .join(', ');
    return until(this.cluster.time, `${what}:`, STEP_MS_MAX, isSo, states);
  }

  /** Waits until every running node is bootstrapped and ready, and knows which of its registers' values are chosen. */
  async settle(): Promise<void> {
    const isServing = ({ process }: Member): boolean =>
      process!.node.isBootstrapped && process!.node.service.status.isReady() && process!.node.metrics().unsettled === 0;
    const areAllServing = (): boolean => this.cluster.simulated.alive.every(isServing);
    do {
      await this.until('the bootstraps', areAllServing);
      await this.wait(QUIET_MS);
    } while (!areAllServing());
  }

  untilBootstrapped(): Promise<void> {
    const { simulated } = this.cluster;
    return this.until('the bootstraps', () => simulated.alive.every(({ process }) => process!.node.isBootstrapped));
  }

  /** Deletes keys, and leaves time to garbage-collect their tombstones. */
  async deleteForGood(keys: readonly string[]): Promise<void> {
    this.tell(`delete ${keys.length} keys`);
    await this.application.delete(keys);
    await this.wait(COLLECTED_MS);
  }

  async retire(store: string): Promise<void> {
    this.tell(`retire ${store}`);
    this.drained.add(store);
    await this.wait(NOTICED_MS);
    await this.#insist('retire', () => this.node.service.layout.retire(store, optionsOf()));
  }

  /** Starts a node on this disk, by default its own, and waits until it has its data. */
  async restart(store: string, disk = this.cluster.member(store).disk): Promise<void> {
    this.cluster.crash(store);
    this.cluster.member(store).disk = disk;
    await this.cluster.start(store);
    await this.disturb();
    await this.welcomeBack(store);
  }

  /** A removed machine boots again. It must have learned that it has left by the time it opens its ports. */
  async startRemoved({ store, disk, file }: OldMachine): Promise<void> {
    const { simulated } = this.cluster;
    this.tell(`the removed ${store} starts again`);
    const member = simulated.addMember(nodeOf(store), file, disk.copy());
    await simulated.start(member);
    await this.cluster.node(store).untilFirstContact();
    const codes = await Promise.all(
      [this.cluster.get(store, 'key'), this.cluster.put(store, 'key', 'lost')].map(codeOf),
    );
    if (codes.some((code) => code !== 'REPLICA_UNAVAILABLE'))
      throw new InvariantBroken(1, `the removed ${store} serves a read and a write with: ${codes.join(', ')}`);
    await this.wait(this.random.between(0, 5_000));
    simulated.remove(member);
  }

  async welcomeBack(store: string): Promise<void> {
    await this.wait(QUIET_MS);
    await this.settle();
    this.drained.delete(store);
  }

  async refill(store: string): Promise<void> {
    this.tell(`refill ${store}`);
    // A refill lists the store's former id as incomplete.
    this.cluster.simulated.withLostRows.add(this.cluster.member(store).storeName);
    await this.#insist('refill', () => this.node.service.refills.start(store, optionsOf()));
    await this.settle();
  }

  /**
   * Leaves the stores as an offline change of an earlier release did: the agreed layout is replaced without any phase,
   * all stores bootstrap at once, and they forget their claims about gone ids.
   */
  async changeAsEarlierRelease(edit: Edit): Promise<void> {
    await this.beginAsEarlierRelease(edit);
    await this.settle();
  }

  /** The nodes then erase no old copies by themselves. Each does so after its next start. */
  async leaveOldCopies(edit: Edit): Promise<void> {
    await this.beginAsEarlierRelease(edit, ({ layout }) => void layout.tasks.oldCopies.stop?.());
    await this.settle();
  }

  async beginAsEarlierRelease(edit: Edit, prepare: (node: NodeComponents) => void = () => undefined): Promise<void> {
    const { simulated } = this.cluster;
    await this.settle();
    this.tell(`change by an earlier release: ${describe(edit)}`);
    const file = this.fileAfter(edit);
    if (edit.add) await simulated.start(simulated.addMember(nodeOf(edit.add), file, edit.disk));
    const nodes = withPrivateFields((read) =>
      simulated.alive.map(({ process }) => read(process!.node, '#components') as NodeComponents),
    );
    nodes.forEach(prepare);
    await (nodes[0]!.layout.agreement as LayoutAgreement).change(
      optionsOf({ level: 'strong' }),
      (agreed) => agreed && { ...agreed, version: agreed.version + 1, regions: buildLayoutDefinition(file).regions },
    );
    this.#install(file);
    await this.wait(QUIET_MS);
  }

  /** Stops these nodes, and starts them with a cluster file, some of them late. */
  async restartAll(file?: Layout, members: readonly Member[] = this.cluster.simulated.members): Promise<void> {
    const { simulated } = this.cluster;
    this.tell(`restart ${members.map(({ name }) => name).join(', ')}${file ? ' with an edited file' : ''}`);
    for (const member of members) simulated.crash(member);
    for (const member of this.random.shuffled(members)) {
      await this.wait(this.random.chance(0.3) ? this.random.between(0, 3_000) : 0);
      member.file = file;
      await simulated.start(member);
    }
    await this.disturb();
  }

  /** Replaces a dead machine by one with another address and an empty disk, and restarts the other nodes in turn. */
  async replaceMachine(store: string): Promise<void> {
    const { cluster } = this;
    const [replaced, peer] = [cluster.member(store), `address-${Math.round(cluster.time.nowMs)}`];
    this.tell(`${store} moves to ${peer}`);
    cluster.wipe(store);
    cluster.simulated.network.newAddresses.set(replaced.name, peer);
    cluster.changeClusterFile((region) => ({
      ...region,
      nodes: region.nodes.map((node) => (node.name === store ? { ...node, peer } : node)),
    }));
    for (const member of [replaced, ...cluster.simulated.alive]) {
      cluster.crash(member.name);
      await cluster.start(member.name);
      await this.wait(QUIET_MS);
    }
    await this.settle();
  }

  /** In a troubled run: for some seconds, messages are lost, repeated and reordered, and nodes crash and start again. */
  async disturb(): Promise<void> {
    const { simulated } = this.cluster;
    if (!this.isTroubled) return;
    simulated.network.weather = { loss: this.random.between(0, 0.15), duplication: 0.1, reordering: 0.2, jitterMs: 30 };
    for (let left = 3; left > 0; left--) {
      await this.wait(this.random.between(0, 2_000));
      const member = this.random.pick(simulated.alive);
      this.tell(`${member.name} crashes`);
      simulated.crash(member);
      await this.wait(this.random.between(0, 1_000));
      await simulated.start(member);
    }
    simulated.network.weather = CALM;
  }

  /** Each store reports its share of a loss at the end of its bootstrap. */
  async acceptLoss(): Promise<void> {
    await this.untilBootstrapped();
    await this.wait(QUIET_MS);
    this.tell('accept the loss');
    await this.#insist('accept-loss', () => this.node.service.layout.acceptLoss(optionsOf()));
    await this.settle();
  }

  /** Runs `layout apply`. `meanwhile` runs as soon as the change has begun, and may cancel it. */
  async changeOnline(edit: Edit, meanwhile?: () => Promise<void>): Promise<void> {
    const { simulated } = this.cluster;
    this.tell(`online change: ${describe(edit)}`);
    const [before, file] = [simulated.layout, this.fileAfter(edit)];
    for (const store of [edit.add, edit.remove]) if (store) this.drained.add(store);
    if (edit.add) await simulated.start(simulated.addMember(nodeOf(edit.add), file, edit.disk));
    await this.#insist('layout apply', async () => {
      const { version } = await this.node.service.layout.agreed(optionsOf());
      await this.node.applyLayout(file.regions, version, { ...optionsOf(), voting: edit.voting });
    });
    await meanwhile?.();
    const isCancelled = this.node.service.layout.status(optionsOf()).isCancelled;
    await this.#untilChanged();
    this.#install(isCancelled ? before : file);
    await this.settle();
    const stayed = isCancelled ? edit.remove : edit.add;
    if (stayed && this.cluster.member(stayed).process) this.drained.delete(stayed);
  }

  /** Moves both namespaces, one after the other. `meanwhile` runs as soon as each move has begun. */
  async move(
    placement: Placement,
    meanwhile?: () => Promise<void>,
    order: readonly Mode[] = this.random.shuffled(MODES),
  ): Promise<void> {
    for (const mode of order) {
      this.tell(`move ${mode} to ${JSON.stringify(placement)}`);
      await this.#insist('a move', () => this.node.service.namespaces.put(mode, { placement }, optionsOf()));
      if (this.node.layoutProgress.phase !== 'stable') await meanwhile?.();
      await this.#untilChanged();
    }
    await this.settle();
  }

  /** Pauses the running change in a phase, and resumes or cancels it after `work`. */
  async pauseIn(phase: LayoutPhase, work: () => Promise<void>, then: LayoutAction = 'resume'): Promise<void> {
    await this.until(phase, () => this.node.layoutProgress.phase === phase);
    await this.#steer('pause');
    await work();
    await this.#steer(then);
  }

  /** Compares all stores, and checks what the application sees before and afterwards, and that no store is accused. */
  async check(): Promise<void> {
    await this.wait(this.application.lastWriteAtMs + REPLICATED_MS - this.cluster.time.nowMs);
    this.tell('check');
    await this.application.check();
    for (const { process } of this.#inUse)
      await process!.node.service.storeComparison
        .compareRegions(undefined, undefined, optionsOf())
        .catch(ifAllAreUp(this));
    await this.wait(1_000);
    const accused = this.#inUse.find(({ process }) => process!.node.metrics().isIncomplete);
    if (accused) throw new InvariantBroken(BAD_REPLICA_HARMS_NONE, `${accused.name} is accused of having lost rows`);
    await this.application.check();
  }

  /** Waits until no store has a row of a deleted or expired key. */
  async untilNoDeadRows(): Promise<void> {
    const withDeadRows = (): readonly Member[] =>
      this.cluster.simulated.members.filter(({ disk }) =>
        [...disk.durableRows()].some(
          ([key, row]) => !isInCatalog(key) && (collectableFromMs(row) ?? Infinity) <= this.node.clusterClock.wallMs(),
        ),
      );
    const names = (): string =>
      withDeadRows()
        .map(({ name }) => name)
        .join(', ');
    await until(this.cluster.time, 'the removal of dead rows:', STEP_MS_MAX, () => withDeadRows().length === 0, names);
  }

  async #steer(action: LayoutAction): Promise<void> {
    this.tell(`${action} in ${this.node.layoutProgress.phase}`);
    await this.#insist(action, () => this.node.service.layout.steer(action, optionsOf()));
  }

  #untilChanged(): Promise<void> {
    return this.until('the change', () => {
      const { phase, unfinishedStores } = this.node.layoutProgress;
      return phase === 'stable' && unfinishedStores.length === 0;
    });
  }

  fileAfter({ add, remove }: Edit): Layout {
    const { layout } = this.cluster.simulated;
    const added = add === undefined ? [] : [nodeOf(add)];
    const regions = layout.regions.map((region) => {
      const nodes = [...region.nodes, ...added].filter((node) => node.region === region.name && node.name !== remove);
      return {
        ...region,
        nodes,
        stores: [...new Set(nodes.map(({ store }) => store))].map((name) => ({
          name,
          region: region.name,
          capacity: 1,
        })),
      };
    });
    return { ...layout, regions: withStoreHistory(layout.regions, regions) };
  }

  /** Gives every node this file for its next start, and ends the nodes that it does not list for good. */
  #install(file: Layout): void {
    const { simulated } = this.cluster;
    simulated.endChange(file);
    for (const member of [...simulated.members]) {
      member.file = undefined;
      if (file.regions.some(({ nodes }) => nodes.some(({ name }) => name === member.name))) continue;
      simulated.remove(member);
      simulated.network.newAddresses.delete(member.name);
      this.drained.delete(member.name);
    }
  }

  #insist<Result>(what: string, call: () => Promise<Result>): Promise<Result> {
    return insist(this.cluster, what, call);
  }
}

/** A comparison reports the stores that are down, after it has compared the others. */
function ifAllAreUp({ cluster }: Operator): (error: Error) => void {
  return ({ message }) => {
    if (cluster.simulated.members.every(({ process }) => process)) throw new InvariantBroken(11, message);
  };
}

function nodeOf(name: string): LayoutNode {
  const [region = '', number] = name.split('-');
  return layoutOf({ [region]: Number(number) }).regions[0]!.nodes.at(-1)!;
}

function describe({ add, remove, disk, voting }: Edit): string {
  const added = add && `add ${add}${disk ? ' with its old disk' : ''}`;
  return [added, remove && `remove ${remove}`, voting && `voters: ${voting}`].filter(Boolean).join(', ');
}
