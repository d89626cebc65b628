// @module-tag ci

import { expect, it } from 'vitest';
import { runSeed } from './run.ts';

it.each([1, 2, 3, 4])('no change of the metadata is undone while its voters change: seed %i', async (seed) => {
  const { failure, counts } = await runSeed(seed);
  expect(failure).toBeUndefined();
  expect(counts?.acknowledged).toBeGreaterThan(20);
});
