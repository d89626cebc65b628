// @module-tag ci

import { expect, it } from 'vitest';
import { runs } from '../../support/runs.ts';
import { runSeed } from './twins.ts';

const SEEDS = Array.from({ length: runs(18) }, (_none, at) => at + 5);

it.each(SEEDS)('a slow part does no more harm than a dead one, with seed %i', async (seed) => {
  const { failure, compared } = await runSeed(seed);
  expect(failure?.message).toBeUndefined();
  expect(compared).toBeGreaterThan(50);
});
