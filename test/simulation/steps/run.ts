import { inspect } from 'node:util';
import { Front } from '../company/front.ts';
import { InvariantBroken } from '../invariant-broken.ts';
import { layoutOf } from '../layouts.ts';
import type { Member } from '../member.ts';
import type { RunResult } from '../run-result.ts';
import { SeededRandom } from '../seeded-random.ts';
import { SimulatedCluster } from '../simulated-cluster.ts';
import { SimulatedServer } from '../simulated-database.ts';
import { Trace } from '../trace.ts';
import { VirtualTime } from '../virtual-time.ts';
import { until, untilLagEnds } from '../waits.ts';
import { Pipelines } from './pipelines.ts';
import { type Send, Shop } from './shop.ts';

const SETUP_MS = 10_000;
const FAULTS_MS = 5_000;
const CLIENTS_OF_A_NODE = 2;
const STRONG = 'exact';
const LAYOUT = layoutOf([
  ['us-east', 1],
  ['eu-central', 2, 'shared'],
]);

/** Steps on several keys of an eventual namespace, at two nodes that share a database and in another region. No disk is lost. */
export function runSeed(seed: number): Promise<RunResult> {
  return new StepRun(seed).play();
}

class StepRun {
  readonly #seed: number;
  readonly #time = new VirtualTime();
  readonly #trace = new Trace(0);
  readonly #random: SeededRandom;
  readonly #cluster: SimulatedCluster;
  readonly #front: Front;
  readonly #shop: Shop;
  readonly #story: string[] = [];
  #isOver = false;
  #broken: unknown;

  constructor(seed: number) {
    const random = new SeededRandom(seed);
    [this.#seed, this.#random] = [seed, random];
    this.#cluster = new SimulatedCluster(LAYOUT, this.#time, random.fork(), this.#trace, {});
    this.#cluster.removeEveryMs = 250;
    this.#cluster.onBrokenInvariant = (line) => this.#onBroken(new Error(line));
    this.#front = new Front(this.#cluster, random.fork(), this.#trace);
    this.#shop = new Shop(random.fork());
  }

  readonly #onBroken = (error: unknown): void => {
    this.#broken ??= error;
  };

  #tell(line: string): void {
    this.#story.push(`${Math.round(this.#time.nowMs)} ${line}`);
  }

  async play(): Promise<RunResult> {
    let isDone = false;
    this.#script().then(() => (isDone = true), this.#onBroken);
    await this.#time.run(() => isDone || this.#broken !== undefined).catch(this.#onBroken);
    const error = this.#broken;
    const { invariant, message } = error instanceof InvariantBroken ? error : { invariant: 0, message: inspect(error) };
    return {
      seed: this.#seed,
      hash: this.#trace.hash,
      events: this.#time.eventsFired,
      messages: this.#cluster.network.delivered,
      acknowledged: this.#shop.acknowledged,
      reads: this.#shop.reads,
      removed: this.#cluster.alive.reduce((sum, { process }) => sum + process!.node.figures().removal.removed, 0),
      changes: undefined,
      virtualMs: this.#time.nowMs,
      failure: error === undefined ? undefined : { invariant, message, story: this.#story },
    };
  }

  async #script(): Promise<void> {
    const [cluster, time] = [this.#cluster, this.#time];
    const { members } = cluster;
    for (const member of members) await cluster.start(member);
    await until(time, 'all stores to be filled', SETUP_MS, () =>
      members.every(({ process }) => process?.node.figures().isFilled),
    );
    // Until the nodes of a new cluster have learnt that none of them is old, they may go key by key.
    await untilLagEnds(cluster, 'the nodes to know each other');
    const options = { requestId: 'setup', level: 'quorum', timeoutMs: SETUP_MS } as const;
    await members[0]!.process!.node.service.namespaces.put(STRONG, { mode: 'strong' }, options);
    const pipelines = Promise.all([
      this.#sendPipelines(STRONG, members),
      ...[...Map.groupBy(members, ({ storeName }) => storeName).values()].map((nodes) =>
        this.#sendPipelines('default', nodes),
      ),
    ]);
    const clients = members.flatMap((member) => Array.from({ length: CLIENTS_OF_A_NODE }, () => this.#work(member)));
    void time.sleep(FAULTS_MS).then(() => (this.#isOver = true));
    await Promise.all([...clients, pipelines, this.#injectFaults(), this.#injectFaults()]);
    await untilLagEnds(cluster, 'lag to end');
    this.#front.mustSucceed = true;
    for (const check of await pipelines) await check();
    for (const member of members) {
      for (const { storeName } of cluster.onePerStore()) await this.#shop.look(storeName, this.#sendTo(member));
      await this.#shop.checkCounts(this.#sendTo(member));
    }
  }

  async #work(member: Member): Promise<void> {
    for (const random = this.#random.fork(); !this.#isOver; await this.#time.sleep(random.between(1, 40)))
      await this.#shop.act(member.storeName, this.#sendTo(member));
  }

  /** One writer and one reader at any of these nodes. Returns the check for the end. */
  async #sendPipelines(namespace: string, nodes: readonly Member[]): Promise<() => Promise<void>> {
    const random = this.#random.fork();
    const pipelines = new Pipelines(random, `pages-${nodes[0]!.storeName}`);
    const anywhere = () => this.#sendTo(random.pick(nodes), namespace);
    const repeat = async (act: () => Promise<void>) => {
      for (; !this.#isOver; await this.#time.sleep(random.between(1, 20))) await act();
    };
    await Promise.all([repeat(() => pipelines.write(anywhere())), repeat(() => pipelines.read(anywhere()))]);
    return () => pipelines.check(anywhere());
  }

  #sendTo(member: Member, namespace = 'default'): Send {
    return (request) =>
      this.#front.send({ member, namespace, level: 'eventual' }, (doors) =>
        request({
          ...doors,
          redis: async (...commands) => {
            const reply = await doors.redis(...commands);
            this.#tell(
              `${member.name}: ${commands.map((words) => words.join(' ')).join('; ')}: ${JSON.stringify(reply)}`,
            );
            return reply;
          },
        }),
      );
  }

  /** One fault after the other. Each ends by itself. */
  async #injectFaults(): Promise<void> {
    const random = this.#random.fork();
    while (!this.#isOver) {
      await this.#time.sleep(random.between(100, 900));
      const member = random.pick(this.#cluster.members);
      const end = random.pick([
        () => this.#crash(member),
        () => this.#split(member),
        () => this.#troubleStore(member, random),
      ])();
      await this.#time.sleep(random.between(10, 800));
      await end?.();
    }
  }

  #crash(member: Member): (() => unknown) | undefined {
    if (!member.process) return undefined;
    this.#tell(`crash ${member.name}`);
    this.#cluster.crash(member);
    return () => this.#cluster.start(member);
  }

  #split(member: Member): () => unknown {
    const { network, members } = this.#cluster;
    this.#tell(`split ${member.name} from the others`);
    for (const other of members.filter((one) => one !== member)) {
      network.cut(member.name, other.name);
      network.cut(other.name, member.name);
    }
    return () => network.heal();
  }

  #troubleStore({ disk, name }: Member, random: SeededRandom): () => unknown {
    const failing = (share: number) =>
      disk instanceof SimulatedServer ? { breakShare: share } : { failureShare: share };
    const trouble = random.pick([{ slowness: random.between(5, 30) }, failing(0.2)]);
    this.#tell(`store of ${name}: ${JSON.stringify(trouble)}`);
    Object.assign(disk, trouble);
    return () => Object.assign(disk, { slowness: 1 }, failing(0));
  }
}
