import { withStoreHistory } from '@meridian/core/cluster/placement/plan/continued-layout';
import { type CountingCluster, cpuMs, numbered, optionsOf } from './counting-cluster.ts';
import { layoutIn } from './shape.ts';

const NAMESPACES = 1_000;
const CREATED_AT_ONCE = 100;

/**
 * Adds a store to a cluster with many namespaces. Returns the most CPU time that one event has caused, during which its node can do nothing
 * else. Work that a real node ends by the clock runs to its end here, because virtual time stands still meanwhile.
 */
export async function longestStallMs(cluster: CountingCluster): Promise<number> {
  const { simulated, time } = cluster;
  const names = numbered('tenant', NAMESPACES);
  for (let at = 0; at < names.length; at += CREATED_AT_ONCE)
    await Promise.all(names.slice(at, at + CREATED_AT_ONCE).map((name) => cluster.create(name)));
  await cluster.untilQuiet();

  const { node } = cluster.members[0]!.process!;
  const regions = withStoreHistory(simulated.layout.regions, layoutIn(cluster.shape, 1).regions);
  await simulated.start(simulated.addMember(regions[0]!.nodes.at(-1)!, { ...simulated.layout, regions }));
  let [longestMs, lastMs] = [0, cpuMs()];
  time.afterEvent = () => {
    const nowMs = cpuMs();
    [longestMs, lastMs] = [Math.max(longestMs, nowMs - lastMs), nowMs];
  };
  await node.applyLayout(regions, (await node.service.layout.agreed(optionsOf())).version, optionsOf());
  await cluster.until(
    'the store to join',
    () => node.layoutProgress.phase === 'stable' && node.layoutProgress.unfinishedStores.length === 0,
  );
  return longestMs;
}
