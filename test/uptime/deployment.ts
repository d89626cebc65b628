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

/** What stands between the application and its region's nodes. With `direct`, the client lists both nodes. */
export const FRONTS = {
  direct: undefined,
  nginx: NGINX_OF_MANUAL,
  haproxy: HAPROXY_OF_MANUAL,
  tcp: TCP_BALANCER,
} as const;
export type Front = keyof typeof FRONTS;

/** In the order in which they can follow each other: `remove` takes the application's node away. */
export const EVENTS = ['quiet', 'restart', 'rolling-restart', 'crash', 'freeze', 'add', 'remove'] as const;
export type EventName = (typeof EVENTS)[number];

/** The application's node, its neighbour, and the node that `add` adds. */
const [HOME, NEIGHBOUR, SPARE] = ['us-2', 'us-1', 'us-3'];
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
  #members = [NEIGHBOUR, HOME, 'eu-1', 'ap-1'];
  #proxy: RunningProxy | undefined;
  #eventCount = 0;

  constructor(cluster: Cluster, wholeFile: string) {
    this.#cluster = cluster;
    this.#wholeFile = wholeFile;
  }

  static async start(front: Front): Promise<Deployment> {
    const cluster = await newCluster({ us: [NEIGHBOUR, HOME, SPARE], eu: ['eu-1'], ap: ['ap-1'] }, RTT_MS);
    const deployment = new Deployment(cluster, await readFile(cluster.file, 'utf8'));
    await deployment.#begin(front).catch(async (error: unknown) => {
      await cluster.remove();
      throw error;
    });
    return deployment;
  }

  async #begin(front: Front): Promise<void> {
    const cluster = this.#cluster;
    await this.#writeFile();
    await Promise.all(this.#members.map((node) => cluster.start(node, OPTIONS)));
    await cluster.waitUntilConnected(this.#members);
    const [admin, placement] = [cluster.client(NEIGHBOUR, { timeoutMs: 30_000 }), { us: 1, eu: 1, ap: 1 }];
    await admin.putNamespace(EVENTUAL, { placement });
    await admin.putNamespace(STRONG, { mode: 'strong', placement });
    const addresses = [NEIGHBOUR, HOME].map((node) => cluster.place(node).http);
    this.#proxy = FRONTS[front] && (await startProxy(FRONTS[front], addresses));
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
    const checker = this.#cluster.client(NEIGHBOUR, { timeoutMs: 30_000 });
    return callDuring(happen, client, checker, `${++this.#eventCount}/`).finally(() => client.close());
  }

  readonly #events: Readonly<Record<EventName, () => Promise<void>>> = {
    quiet: () => sleep(DOWN_MS),
    restart: () => this.#restart(HOME),
    'rolling-restart': async () => {
      for (const node of this.#members) await this.#restart(node);
    },
    crash: async () => {
      await this.#cluster.process(HOME).kill();
      await sleep(DOWN_MS);
      await this.#start(HOME);
    },
    freeze: async () => {
      const { pid } = this.#cluster.process(HOME);
      process.kill(pid, 'SIGSTOP');
      await sleep(FROZEN_MS);
      process.kill(pid, 'SIGCONT');
      await this.#waitUntilHealthy([HOME]);
    },
    add: async () => {
      this.#members.push(SPARE);
      await this.#writeFile();
      await this.#cluster.start(SPARE, OPTIONS);
      await this.#applyFile();
    },
    remove: async () => {
      this.#members = this.#members.filter((node) => node !== HOME);
      await this.#writeFile();
      await this.#applyFile();
      await this.#cluster.process(HOME).stop();
    },
  };

  /** A client of several equally near nodes picks one at random, so this tries until it is `HOME`. */
  async #newClient(): Promise<MeridianClient> {
    const [home, neighbour] = [this.#cluster.url(HOME), this.#cluster.url(NEIGHBOUR)];
    const endpoints = this.#proxy ? [this.#proxy.url] : [home, neighbour];
    for (;;) {
      const client = new MeridianClient({ endpoints, namespace: EVENTUAL });
      // A response from a strong namespace makes later writes retryable.
      await client.get('any', { namespace: STRONG });
      if (client.endpoint !== neighbour) return client;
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
    if (!this.#members.includes(HOME)) region.formerStores = [{ name: HOME, left: 3 }];
    await writeFile(this.#cluster.file, JSON.stringify(file));
  }

  async #applyFile(): Promise<void> {
    const { directory, file } = this.#cluster;
    const command = ['layout', 'apply', file, '--yes', '--endpoint', this.#cluster.url(NEIGHBOUR)];
    const { code, stderr } = await runMeridian(command, { folder: directory });
    if (code !== 0) throw new Error(`The layout change failed: ${stderr.join('\n')}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#proxy?.[Symbol.asyncDispose]();
    await this.#cluster.remove();
  }
}
