import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { WanChange } from '@meridian/client/api/types';
import { type ClientOptions, MeridianClient } from '@meridian/client/client';
import { createSecretFile } from '@meridian/server/config/secret-file';
import { eventually } from './eventually.ts';
import { freeBasePort } from './free-ports.ts';
import { MeridianProcess } from './meridian-process.ts';

/** The store of a node, and its cache. */
export interface NodeStore {
  readonly name: string;
  /** As in a cluster file. Nodes of a region with the same database share it. */
  readonly store: string;
  readonly storeName?: string | undefined;
  readonly cache?: string | undefined;
  readonly zone?: string;
  readonly capacity?: number;
}

/** Nodes by region. A node given as a string has an embedded store in its own directory. */
export type Shape = Readonly<Record<string, readonly (string | NodeStore)[]>>;

interface Place {
  readonly region: string;
  readonly http: string;
  readonly peer: string;
}

export interface StartOptions {
  /** Further arguments of `serve`. */
  readonly args?: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  /** See `MeridianProcess`. */
  readonly under?: readonly string[];
  readonly executable?: string | undefined;
}

const PEER_PORT_OFFSET = 1_000;

/** Creates a cluster file in a temporary directory. The nodes are not started. */
export async function newCluster(shape: Shape, rttMs = 0): Promise<Cluster> {
  const directory = await mkdtemp(join(tmpdir(), 'meridian-cluster-'));
  const names = Object.entries(shape).flatMap(([region, nodes]) =>
    nodes.map((node) => ({ region, node: nodeStoreOf(node).name })),
  );
  const basePort = await freeBasePort(names.length, PEER_PORT_OFFSET);
  const places = new Map(
    names.map(({ region, node }, at) => [
      node,
      { region, http: `127.0.0.1:${basePort + at}`, peer: `127.0.0.1:${basePort + PEER_PORT_OFFSET + at}` },
    ]),
  );
  const cluster = new Cluster(directory, places);
  createSecretFile(join(directory, 'cluster.secret'));
  await writeFile(cluster.file, clusterText(shape, places, rttMs));
  return cluster;
}

export class Cluster {
  readonly directory: string;
  readonly file: string;
  readonly #places: ReadonlyMap<string, Place>;
  readonly #processes = new Map<string, MeridianProcess>();

  constructor(directory: string, places: ReadonlyMap<string, Place>) {
    this.directory = directory;
    this.file = join(directory, 'cluster.yaml');
    this.#places = places;
  }

  /** Starts one node, and waits until it logs that it is ready. */
  async start(node: string, options: StartOptions = {}): Promise<MeridianProcess> {
    const process = this.spawn(node, options);
    await process.waitFor(`${node} is ready`, () => process.events('ready').length > 0);
    return process;
  }

  /** Starts one node without waiting. */
  spawn(node: string, { args = [], env = {}, under = [], executable }: StartOptions = {}): MeridianProcess {
    const process = new MeridianProcess(['serve', '--cluster', this.file, '--node', node, ...args], {
      folder: this.directory,
      env,
      under,
      executable,
    });
    this.#processes.set(node, process);
    return process;
  }

  /** Starts all nodes, and waits until they are connected. */
  async startAll(options: StartOptions = {}): Promise<void> {
    const { nodes } = this;
    await Promise.all(nodes.map((node) => this.start(node, options)));
    await this.waitUntilConnected();
  }

  /** Like `startAll`, and each node takes clients of Redis. Returns their ports, by node. */
  async startAllWithRedis(
    optionsOf: (node: string) => StartOptions = () => ({}),
  ): Promise<ReadonlyMap<string, number>> {
    const firstPort = await freeBasePort(this.nodes.length);
    const ports = new Map(this.nodes.map((node, at) => [node, firstPort + at]));
    const starts = [...ports].map(([node, port]) => {
      const { args = [], ...options } = optionsOf(node);
      return this.start(node, { ...options, args: [...args, '--redis-listen', `127.0.0.1:${port}`] });
    });
    await Promise.all(starts);
    await this.waitUntilConnected();
    return ports;
  }

  /** Waits until each of these nodes reaches every other, has caught up, and counts for quorums. */
  async waitUntilConnected(nodes = this.nodes): Promise<void> {
    const areConnected = async () => {
      const healths = await Promise.all(nodes.map((node) => this.client(node).health()));
      if (healths.some(({ problems }) => /catching up|balancing its voters/.test(String(problems)))) return false;
      if (healths.some(({ state }) => state === 'starting')) return false;
      return healths.every(({ peers, store }) => store.isFilled === true && peers.every(({ reachable }) => reachable));
    };
    await eventually(areConnected, { what: 'connected nodes with filled stores' });
  }

  get nodes(): readonly string[] {
    return [...this.#places.keys()];
  }

  async changeWan(change: WanChange): Promise<void> {
    await Promise.all(this.nodes.map((node) => this.client(node).wan(change)));
  }

  process(node: string): MeridianProcess {
    return this.#processes.get(node) as MeridianProcess;
  }

  place(node: string): Place {
    return this.#places.get(node) as Place;
  }

  url(node: string): string {
    return `http://${this.place(node).http}`;
  }

  client(node: string, options: Omit<ClientOptions, 'endpoint'> = {}): MeridianClient {
    return new MeridianClient({ session: false, ...options, endpoint: this.url(node) });
  }

  storeDirectory(node: string): string {
    return join(this.directory, node);
  }

  /** Kills the nodes that still run, and deletes the directory. */
  async remove(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((process) => process.kill()));
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

function nodeStoreOf(node: string | NodeStore): NodeStore {
  return typeof node === 'string' ? { name: node, store: `./${node}` } : node;
}

function clusterText(shape: Shape, places: ReadonlyMap<string, Place>, rttMs: number): string {
  const regions = Object.entries(shape).map(([name, nodes], at) => ({
    name,
    latitude: 10 * at,
    longitude: 10 * at,
    nodes: nodes.map(nodeStoreOf).map((node) => ({
      ...node,
      http: places.get(node.name)?.http,
      peer: places.get(node.name)?.peer,
    })),
  }));
  const names = Object.keys(shape);
  const rtt = Object.fromEntries(
    names.flatMap((one, at) => names.slice(at + 1).map((other) => [`${one}|${other}`, rttMs])),
  );
  // JSON is YAML.
  return JSON.stringify({ cluster: 'test', secretFile: './cluster.secret', regions, wan: { rtt } }, undefined, 2);
}
