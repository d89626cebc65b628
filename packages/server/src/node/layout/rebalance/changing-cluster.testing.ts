import type { Layout, LayoutRegion } from '@meridian/core/cluster/placement/layout';
import { withStoreHistory } from '@meridian/core/cluster/placement/plan/continued-layout';
import { expect } from 'vitest';
import { layoutOf, optionsOf, type Regions, type TestCluster } from '../../cluster.testing.ts';

export const KEYS = Array.from({ length: 100 }, (_none, at) => `key-${at}`);

const LIMIT_MS = 60_000;
const layouts = new WeakMap<TestCluster, Layout>();

/** Starts the nodes that only the new layout has. Gives its regions. */
export async function startNew(cluster: TestCluster, regions: readonly LayoutRegion[]): Promise<Layout['regions']> {
  const { layout: file } = cluster.simulated;
  const before = layouts.get(cluster) ?? file;
  const layout = { ...file, regions: withStoreHistory(before.regions, regions) };
  layouts.set(cluster, layout);
  for (const node of layout.regions.flatMap((region) => region.nodes))
    if (!cluster.simulated.members.some(({ name }) => name === node.name))
      await cluster.simulated.start(cluster.simulated.addMember(node, layout));
  return layout.regions;
}

/** Starts the new nodes, and begins to change the running cluster to this layout. */
export async function beginChange(cluster: TestCluster, regions: readonly LayoutRegion[]): Promise<void> {
  const next = await startNew(cluster, regions);
  const options = optionsOf({ timeoutMs: 5_000 });
  const { version } = await cluster.node('us-1').service.layout.agreed(options);
  await cluster.node('us-1').applyLayout(next, version, options);
}

export function withoutStore(name: string, regions: readonly LayoutRegion[]): readonly LayoutRegion[] {
  return regions.map((region) => ({
    ...region,
    stores: region.stores.filter((store) => store.name !== name),
    nodes: region.nodes.filter(({ store }) => store !== name),
  }));
}

export async function untilStable(cluster: TestCluster): Promise<void> {
  const progress = () => cluster.node('us-1').metrics().layout;
  for (let waitedMs = 0; progress().phase !== 'stable' || progress().unfinishedStores.length > 0; waitedMs += 250) {
    if (waitedMs > LIMIT_MS)
      expect.fail(`${JSON.stringify(progress())}\n${cluster.simulated.log.slice(-20).join('\n')}`);
    await cluster.time.sleep(250);
  }
}

export async function changeTo(cluster: TestCluster, regions: Regions): Promise<void> {
  await beginChange(cluster, layoutOf(regions).regions);
  await untilStable(cluster);
}

export async function untilPhase(cluster: TestCluster, phase: string): Promise<void> {
  while (cluster.node('us-1').metrics().layout.phase !== phase) await cluster.time.sleep(50);
}

export function heldAt(cluster: TestCluster, node: string, namespace = 'default'): number {
  return [...cluster.disk(node).durableKeys()].filter((key) => key.startsWith(`${namespace}.`)).length;
}

export async function expectAll(
  cluster: TestCluster,
  nodes: readonly string[],
  suffix: string,
  more = {},
): Promise<void> {
  for (const node of nodes)
    for (const key of KEYS)
      expect([node, key, ...(await cluster.get(node, key, more))]).toEqual([node, key, key + suffix]);
}

export async function putAll(cluster: TestCluster, node: string, suffix: string, more = {}): Promise<void> {
  await Promise.all(KEYS.map((key) => cluster.put(node, key, key + suffix, more)));
}
