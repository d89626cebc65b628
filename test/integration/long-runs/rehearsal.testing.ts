import { deepStrictEqual } from 'node:assert';
import { execFile } from 'node:child_process';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { MeridianClient } from '@meridian/client/client';
import { type Outcome, runCommand } from '@meridian/server/cli/command-line.testing';
import type { LiveComparison } from '@meridian/server/restore/compare/compare-live';
import { startNode } from '@meridian/server/serve/assemble-node';
import { expect, type TestContext } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { eventually } from '../../support/eventually.ts';
import { Section } from '../../support/manual.ts';

export const NAMESPACES = ['carts', 'orders'] as const;
export const THREE_REGIONS = { 'us-east': ['us-1'], 'eu-central': ['eu-1'], 'ap-northeast': ['ap-1'] };
export const ONE_NODE = { 'eu-central': ['eu-1'] };
/** The time that the commands of the manual have as an example. */
export const EXAMPLE_TIME = '2026-12-24T18:30:00Z';
const ADMIN = 'the-token-of-the-administrator-of-this-test';

export interface Setup {
  /** With 1, only eu-central holds the application's keys. Otherwise every store does. */
  readonly replicas: number;
  readonly regions?: Readonly<Record<string, readonly string[]>>;
  /** The store of eu-1. */
  readonly database?: string;
}

/** What the application has written, the same in each namespace. */
type Data = Map<string, unknown>;

/**
 * Real nodes with access control and a continuous, encrypted backup, as `meridian init` sets them up, on which a test plays a recovery
 * of the manual. An application keeps the same keys in an eventual and a strong namespace.
 */
export class Rehearsal {
  readonly cluster: Cluster;
  /** What the cluster must show. A test that goes back in time puts an earlier state here. */
  data: Data = new Map();
  /** The node to which commands and the application go. */
  node: string;
  #rounds = 0;

  private constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.node = cluster.nodes[0] as string;
  }

  /** Returns when the application has worked for a while, and the backup has all of that. */
  static async begin(
    { replicas, regions = THREE_REGIONS, database }: Setup,
    { onTestFinished }: TestContext,
  ): Promise<Rehearsal> {
    const byRegion = <Value>(of: (nodes: readonly string[]) => Value) =>
      Object.fromEntries(Object.entries(regions).map(([region, nodes]) => [region, of(nodes)]));
    const withStore = (name: string) => ({ name, store: (name === 'eu-1' && database) || `./data/${name}` });
    const cluster = await newCluster(byRegion((nodes) => nodes.map(withStore)));
    onTestFinished(() => cluster.remove());
    const play = new Rehearsal(cluster);
    const publicKey = (await play.run('meridian backup key backup.key')).trim();
    await writeFile(play.path('admin.token'), ADMIN, { mode: 0o600 });
    const access = { tokens: [{ name: 'admin', tokenFile: './admin.token', roles: ['admin'] }] };
    const backup = { targets: [{ name: 'main', url: play.path('backups'), publicKey, every: '1s' }] };
    await writeFile(
      cluster.file,
      JSON.stringify({ ...JSON.parse(await readFile(cluster.file, 'utf8')), access, backup }),
    );
    await play.start(...cluster.nodes);
    await play.filled();
    await eventually(async () => !String((await play.client().health()).problems).includes('balancing'), {
      what: 'the voters',
    });
    const placement = replicas === 1 ? { 'eu-central': 1 } : byRegion(({ length }) => length);
    await play.client().putNamespace('carts', { placement });
    await play.client().putNamespace('orders', { placement, mode: 'strong' });
    await play.work();
    await play.work();
    await play.backedUp();
    return play;
  }

  path(name: string): string {
    return join(this.cluster.directory, name);
  }

  client(node = this.node, namespace = 'default'): MeridianClient {
    return this.cluster.client(node, { token: ADMIN, namespace, timeoutMs: 20_000 });
  }

  get #running(): readonly string[] {
    return this.cluster.nodes.filter((node) => !this.cluster.process(node).end);
  }

  async start(...nodes: readonly string[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.cluster.start(node)));
  }

  async stop(...nodes: readonly string[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.cluster.process(node).stop()));
  }

  async kill(...nodes: readonly string[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.cluster.process(node).kill()));
  }

  async loseDisks(...nodes: readonly string[]): Promise<void> {
    await this.kill(...nodes);
    for (const node of nodes) await rm(this.path(`data/${node}`), { recursive: true });
  }

  async filled(): Promise<void> {
    for (const node of this.#running)
      await eventually(async () => (await this.client(node).health()).store.isFilled === true, {
        what: `a bootstrapped store at ${node}`,
      });
  }

  /** Runs a line of `meridian` in the directory of the cluster file, and confirms its prompt. */
  attempt(line: string): Promise<Outcome> {
    const words = line.split(' ').map((word) => word.replace(/^'(.*)'$/, '$1'));
    return runCommand(words.slice(1), {
      folder: this.cluster.directory,
      env: { MERIDIAN_ENDPOINT: this.cluster.url(this.node), MERIDIAN_TOKEN_FILE: 'admin.token' },
      stdin: 'y\n',
      serve: (options) => startNode({ ...options, version: 'test', onStoreLeftOpen: () => undefined }),
    });
  }

  /** Runs lines of `meridian` or of the shell, each of which must succeed at once. Returns what they have printed. */
  async run(...lines: readonly string[]): Promise<string> {
    let printed = '';
    for (const line of lines) {
      if (line.startsWith('meridian ')) {
        const { code, out, err } = await this.attempt(line);
        expect(code, [line, out, err].join('\n')).toBe(0);
        printed += out;
      } else printed += (await promisify(execFile)('sh', ['-c', line], { cwd: this.cluster.directory })).stdout;
    }
    return printed;
  }

  /** Repeats a command until it succeeds, and prints what is awaited. */
  async until(line: string, awaited = /^/): Promise<void> {
    const succeeds = async () => {
      const printed = await this.run(line);
      expect(awaited.test(printed), printed).toBe(true);
      return true;
    };
    await eventually(succeeds, { what: line, everyMs: 500 });
  }

  /** The application creates, overwrites and deletes some keys. In the strong namespace, it uses a transaction. */
  async work(): Promise<void> {
    const round = ++this.#rounds;
    const deleted = [...this.data.keys()].slice(1, 3);
    const written = ['cart:7', ...'abcdef'.split('').map((name) => `cart:${round}${name}`)];
    const operations = [
      ...deleted.map((key) => ({ op: 'delete', key }) as const),
      ...written.map((key) => ({ op: 'put', key, value: round }) as const),
    ];
    const results = await this.client(this.node, 'carts').batch(operations, { consistency: 'quorum' });
    expect(results.filter(({ status }) => status >= 300)).toEqual([]);
    await this.client(this.node, 'orders').transact(operations);
    this.data = new Map([...this.data].filter(([key]) => !deleted.includes(key)));
    for (const key of written) this.data.set(key, round);
  }

  /** Waits until each running node has copied its store by itself. It does so twice, so that a snapshot lies between. */
  async backedUp(): Promise<void> {
    for (let times = 0; times < 2; times++) {
      const nowMs = Date.now();
      const isCopied = async () => {
        const { stores } = await this.client().backups();
        const copied = stores.filter(({ completeAtMs, problem }) => (completeAtMs ?? 0) > nowMs && problem === null);
        expect(copied.length, JSON.stringify(stores)).toBe(this.#running.length);
        return true;
      };
      await eventually(isCopied, { what: 'the continuous backup', everyMs: 300 });
    }
  }

  async shown(namespace: string, node = this.node): Promise<Data> {
    const shown: Data = new Map();
    for await (const { key, value, siblings } of this.client(node, namespace).list({ values: true }))
      shown.set(key, siblings ?? value);
    return shown;
  }

  async expectData(): Promise<void> {
    const showsData = async (namespace: string, node: string) => {
      deepStrictEqual(await this.shown(namespace, node), this.data);
      return true;
    };
    for (const node of this.#running)
      for (const name of NAMESPACES)
        await eventually(() => showsData(name, node), { what: `the data of ${name} at ${node}` });
  }

  /** Compares the backup with the cluster, which must succeed. Returns the counts of the application's namespaces. */
  async compare() {
    const [drill] = new Section('operations/backups.md', 'Verifying a backup').commands();
    const { compared } = JSON.parse(await this.run(`${drill} --json`)) as { compared: LiveComparison };
    return NAMESPACES.map((name) => compared.namespaces.find(({ namespace }) => namespace === name)?.counts);
  }

  /** Every recovery ends like this: all nodes have the data, the application works, and the backup has continued and is correct. */
  async expectRecovered(): Promise<void> {
    await this.filled();
    await this.expectData();
    await this.until('meridian status --check');
    await this.work();
    await this.backedUp();
    const right = { equal: this.data.size, changed: 0, perhapsDeleted: 0 };
    expect(await this.compare()).toMatchObject([right, right]);
  }
}
