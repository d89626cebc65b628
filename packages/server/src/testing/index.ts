import { setTimeout as sleep } from 'node:timers/promises';
import { type ClientOptions, type Health, MeridianClient } from '@meridian/client';
import { NAME_PATTERN } from '@meridian/core/base/ids';
import { freePorts, type NodeProcess, NodeProcesses } from './node-processes.ts';
import type { StartCluster, TestCluster } from './types.ts';

const POLL_MS = 25;
/** The timeout is counted in polls, because a test may have mocked the clocks. */
const POLLS_MAX = 2_400;
const STARTS_MAX = 3;
const OPTIONS = ['regions', 'namespaces', 'rttMs'];

/** Starts a throwaway cluster for an application's tests. */
export const startCluster: StartCluster = async (options = {}) => {
  const { regions = ['local'], namespaces = {}, rttMs = 0 } = options;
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
  for (let starts = 1; ; starts++) {
    const cluster = new Cluster(new NodeProcesses(regions, rttMs, await freePorts(3 * regions.length)));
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
  readonly endpoint: string;
  readonly #processes: NodeProcesses;
  #stopping: Promise<void> | undefined;

  constructor(processes: NodeProcesses) {
    this.#processes = processes;
    this.regions = processes.nodes.map(({ region }) => region);
    this.endpoint = this.#nodeOf(undefined).endpoint;
  }

  endpointOf = (region: string): string => this.#nodeOf(region).endpoint;

  redisUrl = (region?: string, namespace?: string): string =>
    `redis://${namespace === undefined ? '' : `${namespace}:any@`}${this.#nodeOf(region).redisAddress}`;

  client = (region?: string, options: Omit<ClientOptions, 'endpoint'> = {}): MeridianClient =>
    new MeridianClient({ ...options, endpoint: this.#nodeOf(region).endpoint });

  split = async (region: string, other?: string): Promise<void> => {
    this.#nodeOf(region);
    const others = other === undefined ? this.regions.filter((name) => name !== region) : [this.#nodeOf(other).region];
    if (region === undefined || other === region)
      throw new TypeError(
        '`split` takes one region to isolate, or two different regions to disconnect from each other.',
      );
    if (others.length === 0) throw new TypeError('A split needs two regions: pass `regions` to startCluster.');
    const split = others.map((name) => [region, name] as const);
    await Promise.all(this.regions.map((name) => this.client(name).wan({ split })));
    const isSplit = (one: string, two: string): boolean =>
      (one === region && others.includes(two)) || (two === region && others.includes(one));
    await this.#until('notice the split', (health) =>
      health.peers.every((peer) => !(peer.reachable && isSplit(health.region, peer.region))),
    );
  };

  heal = async (): Promise<void> => {
    await Promise.all(this.regions.map((name) => this.client(name).wan({ heal: true })));
    await this.#until('find each other', ({ peers }) => peers.every(({ reachable }) => reachable));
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
    const canRead = (region: string) =>
      this.client(region)
        .get('any', { consistency: 'strong' })
        .then(
          () => true,
          () => false,
        );
    await this.#until('form a quorum', ({ region }) => canRead(region));
  }

  #nodeOf(region: string | undefined): NodeProcess {
    const { nodes } = this.#processes;
    const node = region === undefined ? nodes[0] : nodes.find((one) => one.region === region);
    if (!node)
      throw new TypeError(`The cluster has no region ${JSON.stringify(region)}. It has ${this.regions.join(', ')}.`);
    return node;
  }

  async #until(what: string, condition: (health: Health) => boolean | Promise<boolean>): Promise<void> {
    const clients = this.regions.map((region) => this.client(region));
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
