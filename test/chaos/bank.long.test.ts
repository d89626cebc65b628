// @module-tag release/operations

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { type Mix, mixOf } from './mixes.ts';
import { runMix } from './run-mix.ts';

const SEED = 1;

const KILL_AND_SPLIT: Mix = {
  name: 'bank',
  description: 'kill a region and restart it, then split',
  hasBank: true,
  round: async (nemesis) => {
    const wait = (lowMs: number, highMs = lowMs) => sleep(nemesis.random.between(lowMs, highMs));
    // The first fault should meet transfers that are under way.
    await wait(1_000);
    for (const name of ['kill', 'halves']) await mixOf(name).round({ ...nemesis, wait });
  },
};

it('keeps the books of a bank while a region is killed and cut off', async () => {
  // The round takes longer than one second, so it runs once.
  const options = { regions: 3, seconds: 1, seed: SEED, clients: 5, requestsPerSecond: 25 };
  const { checks, faults } = await runMix({ mix: KILL_AND_SPLIT, shape: 'mixed', ...options });
  expect([...checks.values()].flat(), `seed ${SEED}`).toEqual([]);
  expect([...checks.keys()]).toContain('bank');
  expect(faults).toBe(2);
});
