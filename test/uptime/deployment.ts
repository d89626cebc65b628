// Three regions of real processes, an application in one of them, and the events that happen to its node.

import { readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { MeridianClient } from '@meridian/client/client';
import { HAPROXY_OF_MANUAL, NGINX_OF_MANUAL, TCP_BALANCER } from '../apps/proxies/configurations.ts';
import { type RunningProxy, startProxy } from '../apps/proxies/proxy.ts';
import { type Cluster, newCluster } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { runMeridian } from '../support/meridian-process.ts';
import { callDuring, EVENTUAL, type Noticed, STRONG } from './application.ts';

/**
 * What stands between the application and its region's nodes. With `direct`, the client lists them all. With
 * `neighbour`, it lists only one to which nothing happens, and which forwards its calls.
 */
export const FRONTS = {
  direct: undefined,
  neighbour: undefined,
  nginx: NGINX_OF_MANUAL,
  haproxy: HAPROXY_OF_MANUAL,
  tcp: TCP_BALANCER,
} as const;
export type Front = keyof typeof FRONTS;

/** In the order in which they can follow each other: `remove` takes the application's node away. */
export const EVENTS = ['quiet', 'restart', 'rolling-restart', 'crash', 'freeze', 'add', 'remove'] as const;
export type EventName = (typeof EVENTS)[number];

/** The node that `add` adds. */
const SPARE = 'us-4';
const RTT_MS = 80;
const [DOWN_MS, FROZEN_MS] = [5_000, 20_000];
/** The calls run for this long before and after each event. */
const MARGIN_MS = 3_000;
/** The defaults of a node, which other tests turn off. */
const OPTIONS = { args: ['--wan-lab'], env: { MERIDIAN_STOP_DELAY_MS: '5000' } };

interface FileRegion {
  readonly name: string;
  nodes: { readonly name: string; readonly joined?: number }[];
  formerStores?: { readonly name: string; readonly left: number }[];
}

export class Deployment implements AsyncDisposable {
  readonly #cluster: Cluster;
  /** The cluster file with all nodes. */
  readonly #wholeFile: string;
  readonly #front: Front;
  #members: string[];
  /** The node to which the events happen. With several replicas, it decides all eventual keys. */
  #home = 'us-2';
  #neighbours: readonly string[] = [];
  #proxy: RunningProxy | undefined;
  #eventCount = 0;

  constructor(cluster: Cluster, wholeFile: string, front: Front, near: readonly string[]) {
    this.#front = front;
    this.#members = [...near, 'eu-1', 'ap-1'];
    this.#cluster = cluster;
    this.#wholeFile = wholeFile;
  }

  /** `replicas` is the number of an eventual key's replicas in the application's region, which has at least two nodes. */
  static async start(front: Front, replicas = 1): Promise<Deployment> {
    const near = ['us-1', 'us-2', 'us-3'].slice(0, Math.max(2, replicas));
    const cluster = await newCluster({ us: [...near, SPARE], eu: ['eu-1'], ap: ['ap-1'] }, RTT_MS);
    const deployment = new Deployment(cluster, await readFile(cluster.file, 'utf8'), front, near);
    await deployment.#begin(near, replicas).catch(async (error: unknown) => {
      await cluster.remove();
      throw error;
    });
    return deployment;
  }

  async #begin(near: readonly string[], replicas: number): Promise<void> {
    const cluster = this.#cluster;
    await this.#writeFile();
    await Promise.all(this.#members.map((node) => cluster.start(node, OPTIONS)));
    await cluster.waitUntilConnected(this.#members);
    const [admin, placement] = [cluster.client('us-1', { timeoutMs: 30_000 }), { us: 1, eu: 1, ap: 1 }];
    await admin.putNamespace(EVENTUAL, { placement: { ...placement, us: replicas } });
    await admin.putNamespace(STRONG, { mode: 'strong', placement });
    await this.#waitUntilHealthy(this.#members);
    if (replicas > 1) this.#home = await this.#deciderAmong(near);
    this.#neighbours = near.filter((node) => node !== this.#home);
    const [proxy, addresses] = [FRONTS[this.#front], near.map((node) => cluster.place(node).http)];
    this.#proxy = proxy && (await startProxy(proxy, addresses));
  }

  async #deciderAmong(nodes: readonly string[]): Promise<string> {
    for (const node of nodes) {
      const response = await fetch(`${this.#cluster.url(node)}/namespaces/${EVENTUAL}/partitions`);
      if (((await response.json()) as { readonly held: string }).held.includes('1')) return node;
    }
    throw new Error('No node decides the eventual keys.');
  }

  get #neighbour(): string {
    return this.#neighbours[0] as string;
  }

  /** Lets the event happen while the application makes its calls. */
  async measure(event: EventName): Promise<Noticed> {
    await this.#waitUntilHealthy(this.#members);
    const client = await this.#newClient();
    const happen = async (): Promise<void> => {
      await sleep(MARGIN_MS);
      await this.#events[event]();
      await sleep(MARGIN_MS);
    };
    const checker = this.#cluster.client(this.#neighbour, { timeoutMs: 30_000 });
    return callDuring(happen, client, checker, `${++this.#eventCount}/`).finally(() => client.close());
  }

  readonly #events: Readonly<Record<EventName, () => Promise<void>>> = {
    quiet: () => sleep(DOWN_MS),
    restart: () => this.#restart(this.#home),
    'rolling-restart': async () => {
      for (const node of this.#members) await this.#restart(node);
    },
    crash: async () => {
      await this.#cluster.process(this.#home).kill();
      await sleep(DOWN_MS);
      await this.#start(this.#home);
    },
    freeze: async () => {
      const { pid } = this.#cluster.process(this.#home);
      process.kill(pid, 'SIGSTOP');
      await sleep(FROZEN_MS);
      process.kill(pid, 'SIGCONT');
      await this.#waitUntilHealthy([this.#home]);
    },
    add: async () => {
      this.#members.push(SPARE);
      await this.#writeFile();
      await this.#cluster.start(SPARE, OPTIONS);
      await this.#applyFile();
    },
    remove: async () => {
      this.#members = this.#members.filter((node) => node !== this.#home);
      await this.#writeFile();
      await this.#applyFile();
      await this.#cluster.process(this.#home).stop();
    },
  };

  /** A client of several equally near nodes picks one at random, so this tries until it is the home node. */
  async #newClient(): Promise<MeridianClient> {
    const [home = '', ...others] = [this.#home, ...this.#neighbours].map((node) => this.#cluster.url(node));
    const listed = this.#front === 'neighbour' ? others.slice(0, 1) : [home, ...others];
    const endpoints = this.#proxy ? [this.#proxy.url] : listed;
    for (;;) {
      const client = new MeridianClient({ endpoints, namespace: EVENTUAL });
      // A response from a strong namespace makes later writes retryable.
      await client.get('any', { namespace: STRONG });
      if (endpoints.length === 1 || client.endpoint === home) return client;
      await client.close();
    }
  }

  async #restart(node: string): Promise<void> {
    await this.#cluster.process(node).stop();
    await this.#start(node);
  }

  async #start(node: string): Promise<void> {
    await this.#cluster.start(node, OPTIONS);
    await this.#waitUntilHealthy([node]);
  }

  async #waitUntilHealthy(nodes: readonly string[]): Promise<void> {
    for (const node of nodes) {
      const isHealthy = async () => (await this.#cluster.client(node).health()).status === 'ok';
      await eventually(isHealthy, { what: `a healthy ${node}` });
    }
  }

  async #writeFile(): Promise<void> {
    const file = JSON.parse(this.#wholeFile) as { readonly regions: readonly FileRegion[] };
    const [region] = file.regions as [FileRegion];
    region.nodes = region.nodes
      .filter(({ name }) => this.#members.includes(name))
      .map((node) => (node.name === SPARE ? { ...node, joined: 2 } : node));
    if (!this.#members.includes(this.#home)) region.formerStores = [{ name: this.#home, left: 3 }];
    await writeFile(this.#cluster.file, JSON.stringify(file));
  }

  async #applyFile(): Promise<void> {
    const { directory, file } = this.#cluster;
    const command = ['layout', 'apply', file, '--yes', '--endpoint', this.#cluster.url(this.#neighbour)];
    const { code, stderr } = await runMeridian(command, { folder: directory });
    if (code !== 0) throw new Error(`The layout change failed: ${stderr.join('\n')}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#proxy?.[Symbol.asyncDispose]();
    await this.#cluster.remove();
  }
}
