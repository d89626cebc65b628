// @module-tag release/models

import { describe, expect, it } from 'vitest';
import * as scenes from '../leases/lease-scenarios.ts';
import { runSeed, SHARING_SEEDS } from '../leases/leases.ts';

describe('a simulated cluster that reads by lease', () => {
  it.each([
    ['embedded', 2, 50],
    ['shared', SHARING_SEEDS + 1, SHARING_SEEDS + 12],
  ])('shows nothing old, with %s stores and clocks of different rates', async (_stores, first, last) => {
    for (let seed = first; seed <= last; seed++)
      expect([seed, (await runSeed(seed)).failure]).toEqual([seed, undefined]);
  });

  it('shows nothing old in any variant of the scripted scenarios', async () => {
    for (let seed = 1; seed <= scenes.SCENARIO_SEEDS; seed++) {
      const { failure, byLease, written } = await scenes.runSeed(seed);
      expect([seed, failure, byLease > 0, written]).toEqual([seed, undefined, true, 2]);
    }
  });
});
