import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { get, type OutgoingHttpHeaders } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ClientOptions, type Health, MeridianClient } from '@meridian/client';
import { NAME_PATTERN } from '@meridian/core/base/ids';
import { freePorts, type NodeProcess, NodeProcesses } from './node-processes.ts';
import type { StartCluster, TestCluster } from './types.ts';

const POLL_MS = 25;
/** The timeout is counted in polls, because a test may have mocked the clocks. */
const POLLS_MAX = 2_400;
const STARTS_MAX = 3;
const OPTIONS = ['regions', 'zones', 'nodesPerRegion', 'namespaces', 'rttMs', 'access'];
const CLOCK_IS_RIGHT = /^\w*clock_ahead_ms(?:\{.*\})? 0$/m;
const NODES_PER_REGION_MAX = 9;

/** Starts a throwaway cluster for an application's tests. */
export const startCluster: StartCluster = async (options = {}) => {
  const { regions = ['local'], zones, namespaces = {}, rttMs = 0, access = false } = options;
  const { nodesPerRegion = zones ?? 1 } = options;
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (unknown !== undefined)
    throw new TypeError(`startCluster has no option "${unknown}". Its options are ${OPTIONS.join(', ')}.`);
  const isName = (name: unknown): boolean => typeof name === 'string' && new RegExp(NAME_PATTERN).test(name);
  if (
    !Array.isArray(regions) ||
    regions.length === 0 ||
    !regions.every(isName) ||
    new Set(regions).size < regions.length
  )
    throw new TypeError(
      "`regions` must be a list of different names made of a-z, 0-9 and -, such as ['us', 'eu', 'ap'].",
    );
  if (Array.isArray(namespaces))
    throw new TypeError("`namespaces` must be an object with settings by name, such as { seats: { mode: 'strong' } }.");
  if (!(rttMs >= 0)) throw new TypeError('`rttMs` must be a number of milliseconds, 0 or more.');
  if (zones !== undefined && zones !== 2 && zones !== 3) throw new TypeError('`zones` must be the number 2 or 3.');
  if (zones !== undefined && options.nodesPerRegion !== undefined)
    throw new TypeError('Give either `zones` or `nodesPerRegion`, because each zone has one node.');
  if (!Number.isInteger(nodesPerRegion) || nodesPerRegion < 1 || nodesPerRegion > NODES_PER_REGION_MAX)
    throw new TypeError(`\`nodesPerRegion\` must be a whole number from 1 to ${NODES_PER_REGION_MAX}.`);
  if (typeof access !== 'boolean')
    throw new TypeError('`access` must be true or false. Create roles and tokens with `cluster.client()`.');
  const adminToken = access ? `mrd_${randomBytes(32).toString('base64url')}` : undefined;
  const shape = { regions, nodesPerRegion, hasZones: zones !== undefined, rttMs, adminToken };
  for (let starts = 1; ; starts++) {
    const ports = await freePorts(3 * regions.length * nodesPerRegion);
    const cluster = new Cluster(new NodeProcesses(shape, ports), adminToken);
    try {
      await cluster.untilReady();
      await Promise.all(
        Object.entries(namespaces).map(([name, settings]) => cluster.client().putNamespace(name, settings)),
      );
      return cluster;
    } catch (error) {
      await cluster.stop();
      // Another process may take a port after it was chosen and before its node starts.
      if (starts === STARTS_MAX || !/another process uses it/.test((error as Error).message)) throw error;
    }
  }
};

class Cluster implements TestCluster {
  readonly regions: readonly string[];
  readonly nodes: readonly string[];
  readonly endpoint: string;
  readonly adminToken: string | undefined;
  readonly #processes: NodeProcesses;
  /** The pairs of regions that are split, for the nodes that start later. */
  #splits: readonly (readonly [string, string])[] = [];
  #stopping: Promise<void> | undefined;

  constructor(processes: NodeProcesses, adminToken: string | undefined) {
    this.#processes = processes;
    this.adminToken = adminToken;
    this.regions = [...new Set(processes.nodes.map(({ region }) => region))];
    this.nodes = processes.nodes.map(({ name }) => name);
    this.endpoint = this.#nodesOf(undefined)[0].endpoint;
  }

  endpointOf = (place: string): string => this.#nodesOf(place)[0].endpoint;

  redisUrl = (place?: string, namespace?: string): string => {
    const { adminToken } = this;
    const login = (namespace ?? adminToken) === undefined ? '' : `${namespace ?? 'default'}:${adminToken ?? 'any'}@`;
    return `redis://${login}${this.#nodesOf(place)[0].redisAddress}`;
  };

  client = (place?: string, options: Omit<ClientOptions, 'endpoint'> = {}): MeridianClient =>
    new MeridianClient({
      token: this.adminToken,
      ...options,
      endpoints: this.#nodesOf(place).map(({ endpoint }) => endpoint),
    });

  stopNode = async (place: string): Promise<void> => {
    await Promise.all(this.#nodesOf(place ?? '').map((node) => this.#processes.kill(node)));
    await this.#untilLinksAreKnown('notice the stop');
  };

  startNode = async (place: string): Promise<void> => {
    for (const node of this.#nodesOf(place ?? '')) this.#processes.start(node);
    await this.#until('start', () => true);
    if (this.#splits.length > 0) await this.#changeLinks({ split: this.#splits });
    await this.#untilLinksAreKnown('find each other');
    await this.settle();
    if (this.#splits.length === 0 && this.#processes.running.length === this.nodes.length) await this.untilReady();
  };

  advanceTime = async (ms: number): Promise<void> => {
    if (!(Number.isSafeInteger(ms) && ms >= 0))
      throw new TypeError('`advanceTime` takes a whole number of milliseconds, 0 or more.');
    await this.#processes.advanceClocks(ms);
    // A node follows the median of the clocks, so it must first hear the new time of the others.
    await this.#until('agree on the time', async ({ node }) => {
      const headers = this.adminToken ? { authorization: `Bearer ${this.adminToken}` } : {};
      return CLOCK_IS_RIGHT.test(await textAt(`${this.endpointOf(node)}/metrics`, headers));
    });
  };

  split = async (region: string, other?: string): Promise<void> => {
    for (const name of [region, other])
      if (name !== undefined && !this.regions.includes(name))
        throw new TypeError(`The cluster has no region ${JSON.stringify(name)}. It has ${this.regions.join(', ')}.`);
    const others = other === undefined ? this.regions.filter((name) => name !== region) : [other];
    if (region === undefined || other === region)
      throw new TypeError(
        '`split` takes one region to isolate, or two different regions to disconnect from each other.',
      );
    if (others.length === 0) throw new TypeError('A split needs two regions: pass `regions` to startCluster.');
    const split = others.map((name) => [region, name] as const);
    this.#splits = [...this.#splits, ...split];
    await this.#changeLinks({ split });
    await this.#untilLinksAreKnown('notice the split');
  };

  heal = async (): Promise<void> => {
    this.#splits = [];
    await this.#changeLinks({ heal: true });
    await this.#untilLinksAreKnown('find each other');
    await this.settle();
  };

  settle = async (): Promise<void> => {
    // A lag of less than half a millisecond shows as 0, so it must be seen twice.
    for (let times = 0; times < 2; times++) {
      await this.#until('catch up', ({ peers }) => peers.every(({ reachable, lagMs }) => !reachable || lagMs === 0));
      await sleep(2);
    }
  };

  stop = (): Promise<void> => {
    this.#stopping ??= this.#processes.stop();
    return this.#stopping;
  };

  async untilReady(): Promise<void> {
    await this.#until('start', ({ status, upgrade }) => status === 'ok' && upgrade.isFinished);
    // Even when all nodes are ready, each needs a moment to learn that the others can vote. A strong read shows that.
    const canRead = (node: string) =>
      this.client(node)
        .get('any', { consistency: 'strong' })
        .then(
          () => true,
          () => false,
        );
    await this.#until('form a quorum', ({ node }) => canRead(node));
  }

  #nodesOf(place: string | undefined): readonly [NodeProcess, ...NodeProcess[]] {
    const wanted = place ?? this.regions[0];
    const [first, ...others] = this.#processes.nodes.filter(({ name, region }) => wanted === name || wanted === region);
    if (first) return [first, ...others];
    const places = new Set([...this.regions, ...this.nodes]);
    throw new TypeError(
      `The cluster has no region or node ${JSON.stringify(place)}. It has ${[...places].join(', ')}.`,
    );
  }

  async #changeLinks(change: Parameters<MeridianClient['wan']>[0]): Promise<void> {
    await Promise.all(this.#processes.running.map(({ name }) => this.client(name).wan(change)));
  }

  /** Waits until each node reaches exactly those that run, and are not split from it. */
  #untilLinksAreKnown(what: string): Promise<void> {
    const isSplit = (one: string, other: string): boolean =>
      one !== other && this.#splits.some((pair) => pair.includes(one) && pair.includes(other));
    const isRunning = (node: string): boolean => this.#processes.running.some(({ name }) => name === node);
    return this.#until(what, ({ region, peers }) =>
      peers.every((peer) => peer.reachable === (isRunning(peer.node) && !isSplit(region, peer.region))),
    );
  }

  async #until(what: string, condition: (health: Health) => boolean | Promise<boolean>): Promise<void> {
    const clients = this.#processes.running.map(({ name }) => this.client(name));
    for (let polls = 0; polls < POLLS_MAX; polls++) {
      if (this.#stopping)
        throw new Error(
          'The test cluster was stopped while a call was waiting for its nodes. Await all calls before stop().',
        );
      const { failure } = this.#processes;
      if (failure !== undefined) throw new Error(`A node of the test cluster has exited unexpectedly. ${failure}`);
      if ((await Promise.all(clients.map((client) => client.health().then(condition, () => false)))).every(Boolean))
        return;
      await sleep(POLL_MS);
    }
    throw new Error(
      `The nodes of the test cluster did not ${what} within a minute. Check whether this machine is overloaded.`,
    );
  }
}

/** Not through `fetch`, which the application's tests may have replaced. */
async function textAt(url: string, headers: OutgoingHttpHeaders): Promise<string> {
  const [response] = await once(get(url, { headers, agent: false }), 'response');
  return text(response);
}
