// @module-tag ci

import { expect, it } from 'vitest';
import { layoutOf, onCluster, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { beginChange, putAll } from '../layout/rebalance/changing-cluster.testing.ts';

const UPTIME_MS = 120_000;

async function writeAndAge(cluster: TestCluster): Promise<void> {
  await putAll(cluster, 'us-1', ' one');
  await cluster.time.sleep(UPTIME_MS);
}

/** The highest lag that us-1 reports for `peer` within `forMs`. The history, the metric and its alert all use this figure. */
async function highestLagMs(cluster: TestCluster, peer: string, forMs: number): Promise<number> {
  const lags: number[] = [];
  for (let ms = 0; ms < forMs; ms += 5) {
    const { peers } = cluster.node('us-1').metrics();
    lags.push(...peers.flatMap(({ node, lagMs }) => (node === peer && lagMs !== null ? lagMs : [])));
    await cluster.time.sleep(5);
  }
  expect(lags).not.toEqual([]);
  return Math.max(...lags);
}

it.each(['us-2', 'eu-2'])('counts the lag of the new store %s from when it joined', (peer) =>
  onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
    await writeAndAge(cluster);
    const change = beginChange(cluster, layoutOf({ us: 2, eu: 2, ap: 1 }).regions);
    const [lagMs] = await Promise.all([highestLagMs(cluster, peer, 8_000), change]);
    expect(lagMs).toBeLessThan(8_000);
    cluster.crash(peer);
    await putAll(cluster, 'us-1', ' two');
    await cluster.time.sleep(20_000);
    expect(await highestLagMs(cluster, peer, 5)).toBeGreaterThan(19_000);
  }),
);

it('counts the lag of a replaced disk from when it connected', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    await writeAndAge(cluster);
    cluster.wipe('eu-1');
    const [lagMs] = await Promise.all([highestLagMs(cluster, 'eu-1', 8_000), cluster.start('eu-1')]);
    expect(lagMs).toBeLessThan(8_000);
  }));
