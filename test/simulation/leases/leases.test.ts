// @module-tag ci

import { describe, expect, it } from 'vitest';
import { THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import * as simulator from '../runner/run.ts';
import * as home from './home-leases.ts';
import { LeaseCluster } from './lease-cluster.ts';
import * as scenes from './lease-scenarios.ts';
import { runSeed, SHARING_SEEDS } from './leases.ts';

describe('reads by lease show nothing old', () => {
  it('in the scripted scenarios', async () => {
    for (const seed of scenes.SAMPLED_SEEDS) {
      const { failure, byLease, written } = await scenes.runSeed(seed);
      expect([seed, failure, byLease > 0, written]).toEqual([seed, undefined, true, 2]);
    }
  });

  it('at a machine that has slept through a write', async () => {
    const cluster = new LeaseCluster(THREE_REGIONS, () => 1);
    const run = await cluster.play(['ap'], async () => {
      await cluster.write('us-1');
      while (cluster.result.byLease === 0) await Promise.all([cluster.read('ap-1'), cluster.time.sleep(500)]);
      cluster.trouble({ from: 'us-1', to: 'ap-1', kind: 'all' }, { from: 'eu-1', to: 'ap-1', kind: 'all' });
      await cluster.member('ap-1').process?.clock.suspendDuring(() => cluster.write('us-1'));
      await cluster.read('ap-1');
    });
    expect(run).toEqual({ failure: undefined, byLease: 1, written: 2 });
  });

  it.each([1, 4, SHARING_SEEDS + 2])('under the random faults of seed %i', async (seed) => {
    const { failure, byLease } = await runSeed(seed);
    expect(failure).toBeUndefined();
    expect(byLease).toBeGreaterThan(100);
  });

  it.each([1, 4, SHARING_SEEDS + 3])('at home, under the random faults of seed %i', async (seed) => {
    const { failure, byLease } = await home.runSeed(seed);
    expect(failure).toBeUndefined();
    expect(byLease).toBeGreaterThan(50);
  });

  it.each(['transactions+home-reads', 'registers+upgrade+local-read-changes'])('at home, in %s', async (kind) => {
    const { failure, counts } = await simulator.runSeed(1, kind.split('+'));
    expect(failure).toBeUndefined();
    expect(counts.readsAtHome).toBeGreaterThan(0);
  });
});
