// Adds nodes to a running demo, through an online layout change.

import { setTimeout as sleep } from 'node:timers/promises';
import type { LayoutInfo, WantedLayout } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { didYouMeanSuffix } from '@meridian/core/base/nearest';
import type { ClusterFile, ClusterNode, ClusterRegion } from '../../config/cluster-file.ts';
import { layoutFromClusterFile } from '../../config/cluster-layout.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { generateClusterFileText } from './cluster-text.ts';
import type { AddedNode } from './control.ts';
import type { DemoSecurity } from './demo-security.ts';
import { checkFetchAllowsPorts, checkPortsAreFree } from './free-ports.ts';
import { basePortOf, nodesOf, portOf, withAddedNode } from './nodes.ts';
import { nodeHasFiles, prepareClusterFile, readDemoClusterFile, requiredFreeAddresses } from './plan.ts';
import type { DemoProcesses } from './processes.ts';
import { chooseRedisAddresses } from './redis-ports.ts';
import { deleteOrphanedDatabase } from './region-database.ts';
import type { DemoSettings } from './settings.ts';

export interface RunningDemo {
  /** Replaced when a node is added. */
  file: ClusterFile;
  readonly settings: DemoSettings;
  readonly protection: DemoSecurity;
  readonly processes: DemoProcesses;
  readonly redisListen: string | undefined;
  /** Aborted when the demo stops. */
  readonly signal: AbortSignal;
}

const REGION_NODES_MAX = 6;
/**
 * A store's `correction` is a factor on its share of the keys. A store that joins an existing region starts with 1% of
 * its share, and a later rebalance moves the rest. From a smaller factor, one rebalance would not reach the full share.
 */
const JOINING_CORRECTION = 0.01;
/**
 * How long a rejected layout change is retried. A change may be rejected at first, because stores report the
 * completion of the previous change with a short delay.
 */
const START_RETRY_MS_MAX = { atStart: 60_000, whileRunning: 5_000 };
const CHANGE_MS_MAX = 120_000;
const POLL_MS = 250;

/**
 * Adds a node with its own store to a region, by default the first. Resolves when the node is in the layout and ready.
 * @throws CommandFailure. If the layout change could not start, the demo is unchanged.
 */
export async function addNodeToDemo(demo: RunningDemo, regionName: string | undefined): Promise<AddedNode> {
  const { settings, protection, processes, signal } = demo;
  const { dataDir, basePort } = settings;
  const previousFileText = readDemoClusterFile(dataDir)?.text;
  const planned = withAddedNode(demo.file, findRegionToGrow(demo.file, regionName));
  const { file, write } = prepareClusterFile(generateClusterFileText(planned, settings, previousFileText), settings);
  const node = nodesOf(file).at(-1) as ClusterNode;
  await checkPortsAreFree(
    requiredFreeAddresses([node], settings),
    0,
    () => `Free that port: the demo needs it for ${node.name}.`,
  );
  await checkFetchAllowsPorts([node.http]);
  const [redis] = await chooseRedisAddresses(demo.redisListen, basePort, 1, portOf(node.http) - basePortOf(file));
  try {
    if (settings.engine === 'postgres' && !nodeHasFiles(node.name, dataDir))
      await deleteOrphanedDatabase(node.name, dataDir);
    await Promise.all([protection.addNode(node.name), processes.startDatabases([node])]);
    // Write the cluster file first. If the demo is killed at this point, its next start adds the node,
    // whether or not the layout change has started.
    write();
    await startJoining(demo, file, START_RETRY_MS_MAX.whileRunning);
  } catch (error) {
    // Restore the previous cluster file, unless the demo is stopping: its next start then adds the node.
    if (previousFileText !== undefined && !signal.aborted) prepareClusterFile(previousFileText, settings).write();
    await processes.stopDatabase(node.name);
    throw error;
  }
  demo.file = file;
  processes.startNode(node, file, redis);
  await processes.waitUntilReady([node], signal);
  await waitUntilStable(demo, node);
  const endpoint = protection.urlOf(firstAddressOf(file));
  return { node: node.name, url: protection.urlOf(node.http), endpoint, isSecure: settings.isSecure };
}

/**
 * At startup, adds the late nodes to the layout if necessary, and waits until they are ready. A node is late if it was
 * added after the demo's first start (`joined > 1`).
 */
export async function joinLateNodes(demo: RunningDemo, say: (text: string) => void): Promise<void> {
  const late = nodesOf(demo.file).filter(({ joined }) => joined > 1);
  if (late.length === 0) return;
  try {
    if (await startJoining(demo, demo.file, START_RETRY_MS_MAX.atStart)) {
      say('adding the new nodes to the layout, which takes up to a minute');
      await waitUntilStable(demo, late.at(-1) as ClusterNode);
    }
    await demo.processes.waitUntilReady(late, demo.signal);
  } catch (error) {
    if (!demo.signal.aborted) throw error;
  }
}

function findRegionToGrow({ regions }: ClusterFile, name = regions[0]?.name ?? ''): ClusterRegion {
  const region = regions.find((one) => one.name === name);
  const names = regions.map((one) => one.name);
  if (!region)
    throw new CommandFailure(
      EXIT.usage,
      `The demo has no region '${name}'${didYouMeanSuffix(name, names) || `; it has ${names.join(', ')}`}`,
    );
  if (region.nodes.length >= REGION_NODES_MAX)
    throw new CommandFailure(
      EXIT.usage,
      `${name} has ${REGION_NODES_MAX} nodes, which is the demo's limit for a region. Add the node to another region.`,
    );
  return region;
}

/** Starts the layout change that adds the nodes of `file`. Returns false if the layout already has them all. */
async function startJoining(demo: RunningDemo, file: ClusterFile, retryMs: number): Promise<boolean> {
  const client = clientOf(demo);
  for (const deadlineMs = performance.now() + retryMs; ; await pause(demo)) {
    try {
      const layout = await client.layout();
      if (nodesOf(file).every(({ name }) => hasNode(layout, name))) return false;
      await client.changeLayout(grownLayout(layout, file), layout.version);
      return true;
    } catch (error) {
      if (performance.now() > deadlineMs)
        throw new CommandFailure(
          EXIT.failed,
          `The node could not be added to the layout. Try again later. ${(error as Error).message}`,
        );
    }
  }
}

/**
 * Returns the current layout plus the regions, stores and nodes of `file` that it lacks. Nothing is removed, because a
 * user may have changed the layout in ways that the demo's cluster file does not reflect.
 */
function grownLayout(layout: LayoutInfo, file: ClusterFile): WantedLayout {
  const fileRegions = layoutFromClusterFile(file).regions;
  const names = new Set([...layout.regions, ...fileRegions].map(({ name }) => name));
  const regions = [...names].map((name) => {
    const present = layout.regions.find((region) => region.name === name);
    const wanted = fileRegions.find((region) => region.name === name);
    const stores = (wanted?.stores ?? [])
      .filter((store) => !present?.stores.some((known) => known.name === store.name))
      .map(({ name, capacity, joined = 1, zone }) => ({
        ...{ name, capacity, joined },
        ...(zone === undefined ? {} : { zone }),
        ...(present ? { correction: JOINING_CORRECTION } : {}),
      }));
    const nodes = (wanted?.nodes ?? [])
      .filter((node) => !hasNode(layout, node.name))
      .map(({ name, store, http, peer }) => ({ name, store, http, peer }));
    return {
      name,
      ...(wanted && { latitude: wanted.latitude, longitude: wanted.longitude }),
      stores: [...(present?.stores ?? []), ...stores],
      formerStores: present?.formerStores ?? [],
      nodes: [...(present?.nodes ?? []), ...nodes],
    };
  });
  return { regions };
}

async function waitUntilStable(demo: RunningDemo, { name }: ClusterNode): Promise<void> {
  const client = clientOf(demo);
  for (const deadlineMs = performance.now() + CHANGE_MS_MAX; performance.now() < deadlineMs; await pause(demo)) {
    const layout = await client.layout().catch(() => undefined);
    if (layout?.phase !== 'stable') continue;
    if (hasNode(layout, name)) return;
    throw new CommandFailure(
      EXIT.failed,
      `${name} has not joined, because the change of the cluster layout was cancelled. Restart the demo to add it.`,
    );
  }
  throw new CommandFailure(
    EXIT.failed,
    `${name} is still joining the cluster. Run "meridian status" to see what it is waiting for.`,
  );
}

async function pause({ signal }: RunningDemo): Promise<void> {
  await sleep(POLL_MS);
  if (signal.aborted)
    throw new CommandFailure(
      EXIT.failed,
      'The demo is stopping before the new node has joined. Its next start adds the node.',
    );
}

function hasNode({ regions }: LayoutInfo, name: string): boolean {
  return regions.some(({ nodes }) => nodes.some((node) => node.name === name));
}

function clientOf({ file, protection }: RunningDemo): MeridianClient {
  return protection.clientOf(firstAddressOf(file));
}

function firstAddressOf(file: ClusterFile): string {
  return nodesOf(file)[0]?.http ?? '';
}
