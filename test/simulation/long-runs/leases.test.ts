// @module-tag release/models

import { describe, expect, it } from 'vitest';
import { runSeed, SHARING_SEEDS } from '../leases/leases.ts';

describe('a simulated cluster that reads by lease', () => {
  it.each([
    ['embedded', 2, 50],
    ['shared', SHARING_SEEDS + 1, SHARING_SEEDS + 12],
  ])('shows nothing old, with %s stores and clocks of different rates', async (_stores, first, last) => {
    for (let seed = first; seed <= last; seed++)
      expect([seed, (await runSeed(seed)).failure]).toEqual([seed, undefined]);
  });
});
