import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { type ClientOptions, MeridianClient } from '@meridian/client/client';
import { afterAll, beforeAll } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import type { Configuration } from './configurations.ts';
import { type RunningProxy, startProxy } from './proxy.ts';

export const TOKEN = 'the-token-of-the-administrator';
export const AUTHORIZED = { authorization: `Bearer ${TOKEN}` };
/** The strong namespace. `default` is eventual. */
export const STRONG = 'exact';

/** By default, nginx sends its upstream's name as the host. The delay is longer than any test, and a second signal ends it. */
const NODE = { args: ['--wan-lab', '--allowed-hosts', 'nodes', '--stop-delay-ms', '600000'] };

let names = 0;
/** A name that no other test of the file has. */
export const freshName = (): string => `n${++names}`;

/** Requests go to the nodes in turn, so reads need a quorum to see the write before them. */
export function clientAt(endpoint: string, options: Omit<ClientOptions, 'endpoint'> = {}): MeridianClient {
  return new MeridianClient({ endpoint, token: TOKEN, consistency: 'quorum', timeoutMs: 30_000, ...options });
}

/** Three nodes with access control, for all tests of the file that makes this. */
export class ProxiedCluster {
  #cluster: Cluster | undefined;

  constructor() {
    beforeAll(async () => {
      const cluster = await newCluster({ 'us-east': ['us-1'], 'eu-central': ['eu-1'], 'ap-northeast': ['ap-1'] });
      this.#cluster = cluster;
      const tokens = [{ name: 'admin', sha256: createHash('sha256').update(TOKEN).digest('hex'), roles: ['admin'] }];
      const file = JSON.parse(await readFile(cluster.file, 'utf8')) as object;
      await writeFile(cluster.file, JSON.stringify({ ...file, access: { tokens } }));
      await this.start(...cluster.nodes);
      await this.direct.putNamespace(STRONG, { mode: 'strong' });
    });
    afterAll(() => this.#cluster?.remove());
  }

  get cluster(): Cluster {
    return this.#cluster as Cluster;
  }

  get addresses(): readonly string[] {
    return this.cluster.nodes.map((node) => this.cluster.place(node).http);
  }

  /** A client that passes no proxy. */
  get direct(): MeridianClient {
    return clientAt(this.cluster.url('us-1'));
  }

  /** Starts these nodes, and waits until all are well. */
  async start(...nodes: readonly string[]): Promise<void> {
    const { cluster } = this;
    await Promise.all(nodes.map((node) => cluster.start(node, NODE)));
    const isWell = async (node: string) => {
      const { status, store } = await clientAt(cluster.url(node)).health();
      return status === 'ok' && store.isFilled;
    };
    await eventually(async () => (await Promise.all(cluster.nodes.map(isWell))).every(Boolean), { what: 'the nodes' });
  }

  behind(configuration: Configuration): Promise<RunningProxy> {
    return startProxy(configuration, this.addresses);
  }
}
