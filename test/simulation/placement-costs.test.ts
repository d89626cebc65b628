import type { Placement } from '@meridian/core/cluster/placement/layout';
import { estimatePlacementCost } from '@meridian/core/cluster/placement/placement-cost';
import { regionsWith, worldRttMs } from '@meridian/core/cluster/placement/placement-cost.testing';
import { onCluster, optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import { expect, it } from 'vitest';

const THREE = { us: 1, eu: 1, ap: 1 };
const FOUR = { ...THREE, sa: 1 };
const FIVE = { ...FOUR, au: 1 };
/** The prediction leaves out the syncs of disks, and the hops within a region. */
const DISKS_MS_MAX = 25;
const STRONG = { in: 'exact', level: 'strong' } as const;

function withDistances({ simulated }: TestCluster): void {
  simulated.network.delayMs = (from, to) => (worldRttMs(from.slice(0, 2), to.slice(0, 2)) ?? 0.5) / 2;
}

it.each<[string, Record<string, number>, Placement]>([
  ['four regions', FOUR, 'all'],
  ['five regions', FIVE, 'all'],
  ['three of four regions', FOUR, THREE],
  ['three of five regions', FIVE, THREE],
  ['four regions, one with two replicas', { ...FOUR, us: 2 }, { ...FOUR, us: 2 }],
])('predicts what requests wait with replicas in %s', { tags: ['ci'] }, (_name, stores, placement) =>
  onCluster(
    stores,
    async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong', placement }, optionsOf());
      await cluster.settle();
      const expectToTake = async (what: string, predictedMs: number, request: () => Promise<unknown>) => {
        const startMs = cluster.time.nowMs;
        await request();
        const tookMs = cluster.time.nowMs - startMs;
        expect.soft(tookMs, what).toBeGreaterThanOrEqual(predictedMs - 1);
        expect.soft(tookMs, what).toBeLessThan(predictedMs + DISKS_MS_MAX);
        await cluster.time.sleep(500);
      };
      for (const { region, wait } of estimatePlacementCost(placement, regionsWith(stores), worldRttMs).costs) {
        const { readMs = Number.NaN, firstWriteMs = Number.NaN } = wait ?? {};
        const write = () => cluster.put(`${region}-1`, region, 'value', STRONG);
        await expectToTake(`a first write in ${region}`, firstWriteMs, write);
        await expectToTake(`a second write in ${region}`, readMs, write);
        await expectToTake(`a read in ${region}`, readMs, () => cluster.get(`${region}-1`, region, STRONG));
      }
    },
    withDistances,
  ),
);
