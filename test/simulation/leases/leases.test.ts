// @module-tag ci

import { describe, expect, it } from 'vitest';
import * as scenes from './lease-scenarios.ts';
import { runSeed, SHARING_SEEDS } from './leases.ts';

describe('reads by lease show nothing old', () => {
  it('in the scripted scenarios', async () => {
    for (let seed = 1; seed <= scenes.SCENARIO_SEEDS; seed++) {
      const { failure, byLease, written } = await scenes.runSeed(seed);
      expect([seed, failure, byLease > 0, written]).toEqual([seed, undefined, true, 2]);
    }
  });

  it.each([1, 4, SHARING_SEEDS + 2])('under the random faults of seed %i', async (seed) => {
    const { failure, byLease } = await runSeed(seed);
    expect(failure).toBeUndefined();
    expect(byLease).toBeGreaterThan(100);
  });
});
