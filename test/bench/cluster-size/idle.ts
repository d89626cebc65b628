import { Metrics } from '@meridian/server/observability/metrics';
import { type CountingCluster, numbered } from './counting-cluster.ts';

/** A multiple of the periods of pings and of lease renewals. */
const WINDOW_MS = 2_000;
const LEASED_NAMESPACES = 100;

/** What each node sends per second. The cluster must be quiet. */
export async function idleTraffic(cluster: CountingCluster) {
  const { messages, bytes } = await cluster.costOf(() => cluster.time.sleep(WINDOW_MS), { countsBytes: true });
  const nodeSeconds = (cluster.members.length * WINDOW_MS) / 1_000;
  return { idleMessages: messages / nodeSeconds, idleBytes: bytes / nodeSeconds };
}

/** The bytes that each idle node sends per second, once there are many namespaces with read leases. */
export async function idleBytesWithLeases(cluster: CountingCluster): Promise<number> {
  const names = numbered('leased', LEASED_NAMESPACES);
  await Promise.all(names.map((name) => cluster.create(name, { mode: 'strong', localReads: 'home' })));
  await cluster.untilQuiet();
  return (await idleTraffic(cluster)).idleBytes;
}

/** Those of one node, without the series of its adapters and of the process. */
export async function metricsSeries({ members }: CountingCluster): Promise<number> {
  const metrics = new Metrics({});
  metrics.registerNodeMetrics(() => members[0]!.process!.node.metrics(), []);
  return (await metrics.text()).split('\n').filter((line) => line.startsWith('meridian')).length;
}
