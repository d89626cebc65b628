// @module-tag ci

import { expect, it } from 'vitest';
import { runSeed } from '../runner/run.ts';

it.each([1, 2])('a cluster keeps all invariants while former primaries still serve reads, seed %i', async (seed) => {
  const { failure, counts } = await runSeed(seed, ['sessions', 'registers', 'promotions', 'plain']);
  expect(failure?.message).toBeUndefined();
  expect(counts.acknowledged).toBeGreaterThan(50);
});
