import { describe, expect, it } from 'vitest';
import { LAYOUT_SEEDS } from '../layout-mutations.ts';
import { runSeed } from '../leases.ts';
import { LEASE_SEEDS } from '../run.ts';
import { itKeepsItsInvariants } from '../seeds.testing.ts';

describe('a simulated cluster that reads by lease', () => {
  itKeepsItsInvariants(LEASE_SEEDS + 1, LEASE_SEEDS + 20);
  itKeepsItsInvariants(LAYOUT_SEEDS + LEASE_SEEDS + 1, LAYOUT_SEEDS + LEASE_SEEDS + 2);

  it('shows nothing old, with clocks of different rates', async () => {
    for (let seed = 5; seed <= 50; seed++) expect([seed, (await runSeed(seed)).failure]).toEqual([seed, undefined]);
  });
});
