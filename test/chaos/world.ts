import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { freeBasePort } from '../support/free-ports.ts';
import { ask } from '../support/http.ts';
import type { MeridianProcess } from '../support/meridian-process.ts';
import type { CommitFault } from '../support/postgres/postgres-proxy.ts';
import { JoiningStore } from './joining-store.ts';
import { RegionDatabase } from './region-database.ts';
import { type RegionShape, regionsOf, type ShapeName } from './shapes.ts';

export type RegionPair = readonly [string, string];
type NodeState = 'up' | 'paused' | 'down';

export interface WorldOptions {
  readonly shape: ShapeName;
  readonly regions: number;
  /** A store in a database that the caller runs. The first region then has two nodes that share it. */
  readonly storeUrl?: string | undefined;
  readonly rttMs: number;
  /** Called with a description of each fault. */
  readonly say: (text: string) => void;
  /** The program that all nodes begin with, where it is not that of this checkout. */
  readonly executable?: string | undefined;
  /** Whether one more store can join the first region. */
  readonly canJoin?: boolean | undefined;
  /** Whether the nodes take clients of Redis. */
  readonly hasRedisPorts?: boolean | undefined;
}

const REQUEST_MS_MAX = 1_000;
const HEAL_MS_MAX = 60_000;
/** Much longer than a transaction normally waits for its node. */
const STALLED_MS = 100;
const PAUSE_ATTEMPTS_MAX = 100;
const WRITES_AT_PAUSE = 8;

/**
 * Runs regions as real processes on this machine, and injects faults. Kills only its own processes. A `place` is a
 * node, or a region for all of its nodes.
 */
export class World {
  readonly regions: readonly string[];
  /** The nodes of all regions. */
  readonly nodes: readonly string[];
  /** Nodes that share a store with others. */
  readonly sharedNodes: readonly string[];
  /** Regions on PostgreSQL. */
  readonly databaseRegions: readonly string[];
  /** True if clocks can be changed on this machine. */
  readonly hasFakeClocks: boolean;
  readonly #cluster: Cluster;
  readonly #databases: ReadonlyMap<string, RegionDatabase>;
  readonly #nodesOf: ReadonlyMap<string, readonly string[]>;
  readonly #clocks = new Map<string, FakeClock>();
  readonly #stateOf = new Map<string, NodeState>();
  readonly #runs: { readonly node: string; readonly process: MeridianProcess }[] = [];
  readonly #ends: string[] = [];
  readonly #say: (text: string) => void;
  /** The program of each node; that of this checkout where none is named. */
  readonly #executables = new Map<string, string | undefined>();
  /** Told when a node ends in good order, and when it is ready again. */
  onRestart: (node: string, isReady: boolean) => void = () => undefined;
  /** Called when a node is about to start with another program; `undefined` is that of this checkout. */
  onProgram: (node: string, executable: string | undefined) => void = () => undefined;
  /** The clients send it no requests. */
  joiningStore: JoiningStore | undefined;
  /** The number of injected faults. */
  faults = 0;
  /** Called with each node whose disk will be deleted. */
  onDiskLost: (node: string) => void = () => undefined;
  #firstRedisPort: number | undefined;
  #cut: readonly RegionPair[] = [];
  #cutOneWay: readonly RegionPair[] = [];

  private constructor(
    cluster: Cluster,
    shapes: readonly RegionShape[],
    databases: ReadonlyMap<string, RegionDatabase>,
    say: (text: string) => void,
  ) {
    this.#cluster = cluster;
    this.#databases = databases;
    this.#say = say;
    this.#nodesOf = new Map(shapes.map(({ region, nodes }) => [region, nodes]));
    this.regions = [...this.#nodesOf.keys()];
    this.nodes = shapes.flatMap(({ nodes }) => nodes);
    this.sharedNodes = shapes.flatMap(({ nodes }) => (nodes.length > 1 ? nodes : []));
    this.databaseRegions = [...databases.keys()];
    for (const node of this.nodes) {
      const clock = FakeClock.in(cluster.directory, node);
      if (clock) this.#clocks.set(node, clock);
    }
    this.hasFakeClocks = this.#clocks.size === this.nodes.length;
  }

  /** Starts all regions, and waits until they are connected. */
  static async start(options: WorldOptions): Promise<World> {
    const { shape, regions, storeUrl, rttMs, say, executable, canJoin, hasRedisPorts } = options;
    const shapes = regionsOf(shape, regions, storeUrl);
    const onPostgres = shapes.filter(({ engine }) => engine === 'postgres');
    const databases = new Map(
      await Promise.all(onPostgres.map(async (one) => [one.region, await RegionDatabase.start(one)] as const)),
    );
    const nodesOf = (one: RegionShape) => databases.get(one.region)?.storesOf(one) ?? one.stores ?? one.nodes;
    const joining = canJoin ? [`${shapes[0]?.region}-joining`] : [];
    const cluster = await newCluster(
      Object.fromEntries(shapes.map((one, at) => [one.region, [...nodesOf(one), ...(at === 0 ? joining : [])]])),
      rttMs,
    );
    const world = new World(cluster, shapes, databases, say);
    for (const node of joining) world.joiningStore = await JoiningStore.of(cluster, node, say);
    for (const node of world.nodes) world.#executables.set(node, executable);
    if (hasRedisPorts) world.#firstRedisPort = await freeBasePort(world.nodes.length);
    try {
      await Promise.all(world.nodes.map((node) => world.#start(node)));
      await world.#waitUntilHealthy();
    } catch (error) {
      await world.remove();
      throw error;
    }
    return world;
  }

  get majority(): number {
    return Math.floor(this.regions.length / 2) + 1;
  }

  url(node: string): string {
    return this.#cluster.url(node);
  }

  redisPort(node: string): number {
    if (this.#firstRedisPort === undefined) throw new Error('The nodes take no clients of Redis.');
    return this.#firstRedisPort + this.nodes.indexOf(node);
  }

  /** Kills nodes with SIGKILL. */
  async kill(place: string): Promise<void> {
    const alive = this.#nodesAt(place).filter((node) => this.#stateOf.get(node) !== 'down');
    if (alive.length === 0) return;
    this.#fault(`kill ${place}`);
    for (const node of alive) this.#stateOf.set(node, 'down');
    await Promise.all(alive.map((node) => this.#cluster.process(node).kill()));
  }

  /** Restarts killed nodes with their old data. */
  async restart(place: string): Promise<void> {
    const dead = this.#nodesAt(place).filter((node) => this.#stateOf.get(node) === 'down');
    if (dead.length === 0) return;
    this.#say(`start ${place}`);
    await Promise.all(dead.map((node) => this.#start(node)));
  }

  /**
   * Stops a node in an orderly way and starts it with another program on the same disk, by default with that of this checkout.
   * Resolves once all nodes are healthy, as an operator waits before the next node.
   */
  async replaceProgram(node: string, executable?: string): Promise<void> {
    this.#fault(`${node} continues with ${executable ?? 'the program of this checkout'}`);
    this.#stateOf.set(node, 'down');
    this.onRestart(node, false);
    await this.#cluster.process(node).stop();
    this.#executables.set(node, executable);
    this.onProgram(node, executable);
    await this.#start(node);
    // Until it has met the others, it rejects requests that need a majority.
    await this.#waitUntilHealthy();
    this.onRestart(node, true);
  }

  /** Kills a region and deletes its data. After `restart`, it has its old name and an empty store. */
  async wipe(region: string): Promise<void> {
    for (const node of this.#nodesAt(region)) this.onDiskLost(node);
    await this.kill(region);
    this.#fault(`wipe ${region}`);
    await this.#databases.get(region)?.wipe();
    for (const node of this.#nodesAt(region))
      await rm(this.#cluster.storeDirectory(node), { recursive: true, force: true });
  }

  /** Pauses nodes with SIGSTOP. */
  pause(place: string): void {
    const up = this.#nodesAt(place).filter((node) => this.#stateOf.get(node) === 'up');
    if (up.length === 0) return;
    this.#fault(`pause ${place}`);
    for (const node of up) {
      this.#stateOf.set(node, 'paused');
      process.kill(this.#cluster.process(node).pid, 'SIGSTOP');
    }
  }

  /**
   * Pauses a node on PostgreSQL during a transaction, so that the store stays locked.
   * @throws Error if no attempt hits a transaction
   */
  async pauseInTransaction(node: string): Promise<void> {
    const database = this.#databases.get(this.regionOf(node));
    for (let attempts = 0; attempts < PAUSE_ATTEMPTS_MAX; attempts++) {
      // Their transactions follow each other, so the pause probably hits one.
      for (let write = 0; write < WRITES_AT_PAUSE; write++)
        void ask(`${this.url(node)}/kv/pause-${write}`, { method: 'PUT', body: { value: attempts } }).catch(
          () => undefined,
        );
      await sleep(attempts % 10);
      this.pause(node);
      await sleep(STALLED_MS);
      if (await database?.hasStalled(STALLED_MS / 2)) return;
      await this.resume(node);
      await sleep(attempts);
    }
    throw new Error(`Could not pause ${node} during a transaction.`);
  }

  regionOf(node: string): string {
    return this.#cluster.place(node).region;
  }

  /** Resumes paused nodes with SIGCONT. */
  async resume(place: string): Promise<void> {
    const paused = this.#nodesAt(place).filter((node) => this.#stateOf.get(node) === 'paused');
    if (paused.length === 0) return;
    this.#say(`resume ${place}`);
    for (const node of paused) {
      process.kill(this.#cluster.process(node).pid, 'SIGCONT');
      this.#stateOf.set(node, 'up');
    }
    await Promise.all(paused.map((node) => this.#applyCuts(node)));
  }

  /**
   * Cuts exactly these links, and restores all others. `oneWay` links are cut from the first region to the second only.
   */
  async cut(both: readonly RegionPair[], oneWay: readonly RegionPair[] = []): Promise<void> {
    this.#cut = both;
    this.#cutOneWay = oneWay;
    const pairs = [...both.map((pair) => pair.join(' ╳ ')), ...oneWay.map((pair) => pair.join(' ↛ '))];
    if (pairs.length > 0) this.#fault(pairs.join(', '));
    else this.#say('links restored');
    await Promise.all(this.nodes.map((node) => this.#applyCuts(node)));
  }

  /** Cuts all links between the groups. */
  split(...groups: readonly (readonly string[])[]): Promise<void> {
    const pairs = groups.flatMap((group, at) =>
      groups.slice(at + 1).flatMap((other) => group.flatMap((one) => other.map((two): RegionPair => [one, two]))),
    );
    return this.cut(pairs);
  }

  setClock(region: string, offsetSeconds: number): void {
    this.#fault(`clock of ${region} ${offsetSeconds < 0 ? '' : '+'}${offsetSeconds} s`);
    for (const node of this.#nodesAt(region)) this.#clocks.get(node)?.set(offsetSeconds);
  }

  /** Kills the PostgreSQL server of a region, or stops it as for an upgrade. */
  async endDatabase(region: string, isOrderly: boolean): Promise<void> {
    this.#fault(`${isOrderly ? 'stop' : 'kill'} the database of ${region}`);
    await this.#databases.get(region)?.end(isOrderly);
  }

  /** Restarts the database if necessary, and accepts connections. */
  async healDatabase(region: string): Promise<void> {
    this.#say(`the database of ${region} is healed`);
    await this.#databases.get(region)?.heal();
  }

  /** Breaks all connections to the database of a region. With `isRejecting`, also refuses new ones. */
  cutDatabase(region: string, isRejecting: boolean): void {
    this.#fault(`${isRejecting ? 'refuse' : 'cut'} the database of ${region}`);
    const database = this.#databases.get(region);
    if (isRejecting) database?.reject();
    else database?.cut();
  }

  /** Pauses or kills the cache of a region. */
  async endCache(region: string, isPause: boolean): Promise<void> {
    this.#fault(`${isPause ? 'pause' : 'kill'} the cache of ${region}`);
    const database = this.#databases.get(region);
    if (isPause) database?.pauseCache();
    else await database?.killCache();
  }

  async healCache(region: string): Promise<void> {
    this.#say(`the cache of ${region} is healed`);
    await this.#databases.get(region)?.healCache();
  }

  breakNextCommit(region: string, fault: CommitFault): void {
    this.#fault(`next commit in ${region}: ${typeof fault === 'string' ? fault : fault.sqlState}`);
    this.#databases.get(region)?.breakNextCommit(fault);
  }

  /** The number of commit faults in a region that have not happened yet. */
  commitFaultsPending(region: string): number {
    return this.#databases.get(region)?.faultsPending ?? 0;
  }

  /** Ends all faults, and waits until all regions are connected. */
  async heal(): Promise<void> {
    for (const clock of this.#clocks.values()) clock.set(0);
    await Promise.all([...this.#databases.values()].map((database) => database.heal()));
    this.#noteEnds();
    await Promise.all(this.nodes.map((node) => this.resume(node)));
    await Promise.all(this.nodes.map((node) => this.restart(node)));
    await this.cut([]);
    await this.#waitUntilHealthy();
  }

  /** Whether the store of a region is bootstrapped, so that it counts for quorums. */
  async isFilled(region: string): Promise<boolean> {
    const { body } = await ask(`${this.url(this.#nodesAt(region)[0] as string)}/health`, { timeoutMs: REQUEST_MS_MAX });
    return (body?.store as { isFilled?: boolean } | undefined)?.isFilled === true;
  }

  /** Descriptions of nodes that ended without being killed. */
  unexpectedEnds(): readonly string[] {
    this.#noteEnds();
    return [...this.#ends, ...(this.joiningStore?.unexpectedEnds() ?? [])];
  }

  /** Records nodes that ended by themselves, so that `heal` restarts them. */
  #noteEnds(): void {
    for (const node of this.nodes) {
      const process = this.#cluster.process(node);
      if (this.#stateOf.get(node) === 'down' || !process.end) continue;
      this.#stateOf.set(node, 'down');
      this.#ends.push(`${node} ended by itself (${JSON.stringify(process.end)}):\n${process.tail()}`);
    }
  }

  /** The output of all processes of each node, in order. */
  logs(): ReadonlyMap<string, string> {
    const byNode = Map.groupBy(this.#runs, ({ node }) => node);
    const textOf = ({ process }: { readonly process: MeridianProcess }) =>
      [...process.stdout, ...process.stderr].join('\n');
    const logs = new Map([...byNode].map(([node, runs]) => [node, `${runs.map(textOf).join('\n---\n')}\n`]));
    return new Map([...logs, ...(this.joiningStore?.log() ?? [])]);
  }

  /** Kills all processes, and deletes their data. */
  async remove(): Promise<void> {
    await this.#cluster.remove();
    await Promise.all([...this.#databases.values()].map((database) => database.remove()));
  }

  #nodesAt(place: string): readonly string[] {
    return this.#nodesOf.get(place) ?? [place];
  }

  #fault(text: string): void {
    this.faults++;
    this.#say(text);
  }

  async #start(node: string): Promise<void> {
    const started = this.#cluster.start(node, {
      args: [
        '--wan-lab',
        ...(this.joiningStore ? ['--cluster', this.joiningStore.fileWithout] : []),
        ...(this.#firstRedisPort === undefined ? [] : ['--redis-listen', `127.0.0.1:${this.redisPort(node)}`]),
      ],
      executable: this.#executables.get(node),
      env: (this.hasFakeClocks && this.#clocks.get(node)?.env) || {},
    });
    this.#runs.push({ node, process: this.#cluster.process(node) });
    await started;
    this.#stateOf.set(node, 'up');
    await this.#applyCuts(node);
  }

  /**
   * Sends the current cuts to one node, because a node forgets them when it restarts, and misses changes while it is
   * paused. Until then, its peers keep the links cut, because either end can cut a link.
   */
  async #applyCuts(node: string): Promise<void> {
    const changes = [
      { heal: true, split: this.#cut },
      ...(this.#cutOneWay.length > 0 ? [{ split: this.#cutOneWay, oneWay: true }] : []),
    ];
    for (const body of changes) {
      if (this.#stateOf.get(node) !== 'up') return;
      try {
        const { status } = await ask(`${this.url(node)}/admin/wan`, {
          method: 'POST',
          body,
          timeoutMs: REQUEST_MS_MAX,
        });
        if (status !== 200) throw new Error(`${node} refused ${JSON.stringify(body)}: ${status}`);
      } catch (error) {
        if (this.#stateOf.get(node) === 'up' && error instanceof Error && error.message.startsWith(node)) throw error;
        this.#say(`${node} did not receive the changes of its links`);
      }
    }
  }

  async #waitUntilHealthy(): Promise<void> {
    const isHealthy = async (node: string) => {
      const { body } = await ask(`${this.url(node)}/health`, { timeoutMs: REQUEST_MS_MAX });
      const all = (body?.peers ?? []) as readonly { node: string; reachable: boolean }[];
      const peers = all.filter((peer) => this.nodes.includes(peer.node));
      const isFilled = (body?.store as { isFilled?: boolean } | undefined)?.isFilled === true;
      return isFilled && peers.length === this.nodes.length - 1 && peers.every(({ reachable }) => reachable);
    };
    await eventually(async () => (await Promise.all(this.nodes.map(isHealthy))).every(Boolean), {
      what: 'connected nodes with bootstrapped stores',
      withinMs: HEAL_MS_MAX,
      everyMs: 200,
    });
  }
}
