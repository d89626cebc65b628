import { deepStrictEqual, match } from 'node:assert';
import { optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';

export const REJECTION = { code: 'QUORUM_UNAVAILABLE', message: /accept-loss/ };

export async function expectHealth(cluster: TestCluster, expected: 'ok' | 'degraded'): Promise<void> {
  for (const { name } of cluster.simulated.members) {
    const { status, problems } = await cluster.node(name).service.status.health();
    deepStrictEqual([status, cluster.node(name).metrics().openLosses > 0], [expected, expected === 'degraded']);
    match(problems.join(), expected === 'ok' ? /^$/ : /accept-loss/);
  }
}

export function acceptLoss(cluster: TestCluster, node: string) {
  return cluster.node(node).service.layout.acceptLoss(optionsOf());
}
