import { deepStrictEqual } from 'node:assert';
import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { Layout, LayoutRegion } from '@meridian/core/cluster/placement/layout';
import type { Message } from '@meridian/core/protocol/messages';
import { decoded } from '@meridian/core/protocol/messages.testing';
import { type Member, ownDisk } from '../../../../test/simulation/cluster/member.ts';
import { SimulatedCluster } from '../../../../test/simulation/cluster/simulated-cluster.ts';
import { Trace } from '../../../../test/simulation/cluster/trace.ts';
import { SeededRandom } from '../../../../test/simulation/ports/seeded-random.ts';
import { SimulatedDisk } from '../../../../test/simulation/ports/simulated-store.ts';
import { VirtualTime } from '../../../../test/simulation/ports/virtual-time.ts';
import type { MeridianNode } from './node.ts';
import type { KeyReadResult } from './service/key-values.ts';
import type { RequestOptions } from './service/request.ts';

/**
 * Region name -> how many nodes, each on a store of its own; or how many on one. Nodes are called `<region>-1`, `<region>-2`, and
 * each store like the first of its nodes.
 */
export type Regions = Readonly<Record<string, number | { readonly sharing: number }>>;

export const THREE_REGIONS: Regions = { us: 1, eu: 1, ap: 1 };

const SETTLE_MS = 8_000;
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Whether a message is delivered. Otherwise it is lost, and nobody is notified. */
export type Passes = (from: string, to: string, message: Message) => boolean;

/** While this is in place, no message is decoded for it. */
const ALL_PASS: Passes = () => true;

/** A cluster of real nodes on simulated adapters, with the actions that tests need. */
export class TestCluster {
  readonly time: VirtualTime;
  readonly simulated: SimulatedCluster;
  passes = ALL_PASS;

  constructor(regions: Regions, random = new SeededRandom(1), time = new VirtualTime()) {
    this.time = time;
    this.simulated = new SimulatedCluster(layoutOf(regions), time, random, new Trace(0));
    const { network } = this.simulated;
    const send = network.send.bind(network);
    network.send = (from, to, message) =>
      this.passes !== ALL_PASS && network.link(from, to).isUp && !this.passes(from, to, decoded(message))
        ? true
        : send(from, to, message);
  }

  member(node: string): Member {
    const member = this.simulated.members.find(({ name }) => name === node);
    if (!member) throw new Error(`no node is called ${node}`);
    return member;
  }

  /** The disk of a node that shares its store with no other. */
  disk(node: string): SimulatedDisk {
    return ownDisk(this.member(node));
  }

  node(node: string): MeridianNode {
    const process = this.member(node).process;
    if (!process) throw new Error(`${node} is not running`);
    return process.node;
  }

  storeId(node: string): string {
    return this.member(node).process?.store.id ?? '';
  }

  async startAll(): Promise<void> {
    for (const member of this.simulated.members) await this.simulated.start(member);
    await this.settle();
  }

  /** Changes the cluster file for nodes that start later. The nodes and stores stay the same. */
  changeClusterFile(change: (region: LayoutRegion) => LayoutRegion): void {
    const { layout } = this.simulated;
    this.simulated.layout = { ...layout, regions: layout.regions.map(change) };
  }

  start(node: string): Promise<void> {
    return this.simulated.start(this.member(node));
  }

  crash(node: string): void {
    this.simulated.crash(this.member(node));
  }

  /** Replaces the disk of a node by an empty one. */
  wipe(node: string): void {
    this.crash(node);
    this.member(node).disk = new SimulatedDisk();
  }

  settle(): Promise<void> {
    return this.time.sleep(SETTLE_MS);
  }

  split(left: string, right: string): void {
    this.simulated.network.cut(left as NodeName, right as NodeName);
    this.simulated.network.cut(right as NodeName, left as NodeName);
  }

  heal(): void {
    this.simulated.network.heal();
  }

  put(
    node: string,
    key: string,
    value: string,
    more: Partial<RequestOptions> & { context?: string; in?: string } = {},
  ) {
    const { context, in: namespace = 'default', ...rest } = more;
    const body = { body: encoder.encode(value), contentType: 'text/plain' };
    return this.node(node).service.keyValues.put(namespace, key, body, context, optionsOf(rest));
  }

  async get(
    node: string,
    key: string,
    more: Partial<RequestOptions> & { in?: string } = {},
  ): Promise<readonly string[]> {
    const { in: namespace = 'default', ...rest } = more;
    return valuesOf(await this.node(node).service.keyValues.get(namespace, key, optionsOf(rest)));
  }
}

/** Cuts all links between a region and the others. */
export function cutOffRegion(cluster: TestCluster, region: string): void {
  const { members } = cluster.simulated;
  for (const inside of members.filter((one) => one.region === region))
    for (const outside of members.filter((one) => one.region !== region)) cluster.split(inside.name, outside.name);
}

/** Stops us-1 and gives it a disk from before its write of `young`, which only eu-1 has. ap-1 is cut off from us-1. */
export async function crashOntoOlderDisk(cluster: TestCluster): Promise<void> {
  await cluster.put('us-1', 'old', 'kept');
  await cluster.settle();
  const older = cluster.disk('us-1').copy();
  cluster.split('us-1', 'ap-1');
  await cluster.put('us-1', 'young', 'one');
  await cluster.settle();
  cluster.crash('us-1');
  cluster.member('us-1').disk = older;
}

export function optionsOf(more: Partial<RequestOptions> = {}): RequestOptions {
  return { requestId: 'test', level: 'eventual', timeoutMs: 2_000, ...more };
}

export function valuesOf({ values }: KeyReadResult): readonly string[] {
  return values.map(({ body }) => decoder.decode(body));
}

/** Prepares a cluster like one from before `NEW_DEFAULTS_SINCE`. Its `default` has one replica per region, so other nodes forward requests. */
export function withOldDefaults({ simulated }: TestCluster): void {
  simulated.keepsOldDefaults = true;
}

/** Runs `play` in virtual time on a new cluster. All nodes are running and bootstrapped. */
export async function onCluster(
  regions: Regions,
  play: (cluster: TestCluster) => Promise<void>,
  prepare: (cluster: TestCluster) => void = () => undefined,
): Promise<void> {
  const cluster = new TestCluster(regions);
  const brokenInvariants: string[] = [];
  cluster.simulated.onBrokenInvariant = (line) => brokenInvariants.push(line);
  prepare(cluster);
  let isDone = false;
  const played = cluster
    .startAll()
    .then(() => play(cluster))
    .finally(() => {
      isDone = true;
    });
  // Awaited below; a failure before that is no unhandled one.
  played.catch(() => undefined);
  await cluster.time.run(() => isDone);
  // A node only logs such an error, and may recover from it.
  deepStrictEqual(brokenInvariants, []);
  await played;
}

/** The code of the error with which `work` fails, or a text that says that it did not. */
export async function codeOf(work: Promise<unknown>): Promise<string> {
  try {
    await work;
    return 'no error';
  } catch (error) {
    return (error as { code?: string }).code ?? String(error);
  }
}

export function layoutOf(regions: Regions): Layout {
  return {
    version: 1,
    cluster: 'test',
    regions: Object.entries(regions).map(([region, count]) => regionOf(region as RegionName, count)),
  };
}

function regionOf(name: RegionName, count: Regions[string]): LayoutRegion {
  const length = typeof count === 'number' ? count : count.sharing;
  const names = Array.from({ length }, (_none, at) => `${name}-${at + 1}`);
  const stores = typeof count === 'number' ? names : names.slice(0, 1);
  return {
    name,
    latitude: 0,
    longitude: 0,
    stores: stores.map((store) => ({ name: store as StoreName, region: name, capacity: 1 })),
    nodes: names.map((node) => ({
      name: node as NodeName,
      region: name,
      store: (stores.includes(node) ? node : stores[0]) as StoreName,
      http: '-',
      peer: '-',
    })),
  };
}
