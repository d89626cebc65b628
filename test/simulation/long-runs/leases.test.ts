import { describe, expect, it } from 'vitest';
import { LAYOUT_SEEDS } from '../layout-mutations.ts';
import { runSeed, SHARING_SEEDS } from '../leases.ts';
import { LEASE_SEEDS } from '../run.ts';
import { itKeepsItsInvariants } from '../seeds.testing.ts';

describe('a simulated cluster that reads by lease', () => {
  itKeepsItsInvariants(LEASE_SEEDS + 1, LEASE_SEEDS + 20);
  itKeepsItsInvariants(LAYOUT_SEEDS + LEASE_SEEDS + 1, LAYOUT_SEEDS + LEASE_SEEDS + 2);

  it.each([
    ['embedded', 2, 50],
    ['shared', SHARING_SEEDS + 1, SHARING_SEEDS + 12],
  ])('shows nothing old, with %s stores and clocks of different rates', async (_stores, first, last) => {
    for (let seed = first; seed <= last; seed++)
      expect([seed, (await runSeed(seed)).failure]).toEqual([seed, undefined]);
  });
});
