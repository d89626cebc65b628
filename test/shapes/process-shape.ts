import { type Cluster, newCluster, type StartOptions } from '../support/cluster.ts';
import { eventually } from '../support/eventually.ts';
import { SHAPE, STORES } from './shapes.ts';

/** Like `newCluster`, for the node `us-1` and its neighbours in the shape of this process. */
export function newClusterInShape(): Promise<Cluster> {
  const nodes = STORES.map((store, at) => ({ name: `us-${at + 1}`, store: `./us-${at + 1}`, ...store }));
  return newCluster({ us: SHAPE ? nodes : ['us-1'] });
}

/** Starts `us-1` with these options, and its neighbours without them. A cluster with access control needs `token`. */
export async function startInShape(cluster: Cluster, options: StartOptions, token?: string): Promise<void> {
  await Promise.all(cluster.nodes.map((node) => cluster.start(node, node === 'us-1' ? options : {})));
  if (!SHAPE) return;
  const healthOf = (node: string) => cluster.client(node, { token }).health();
  for (const node of cluster.nodes)
    await eventually(async () => (await healthOf(node)).status === 'ok', { what: `the health of ${node}` });
  const client = cluster.client('us-1', { token });
  await eventually(() => client.get('any', { consistency: 'strong' }).then(() => true), { what: 'a quorum' });
  if (SHAPE !== 'zone-down') return;
  await cluster.process('us-3').kill();
  await eventually(async () => (await healthOf('us-1')).peers.some(({ reachable }) => !reachable), {
    what: 'the loss of us-3',
  });
}
