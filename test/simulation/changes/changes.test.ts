// @module-tag ci

import { expect, it } from 'vitest';
import { runSeed } from './run.ts';

it.each([1, 2, 3, 4, 5])('deleted keys stay deleted while an operator changes the cluster: seed %i', async (seed) => {
  const { failure, counts } = await runSeed(seed);
  expect(failure).toBeUndefined();
  expect(counts?.reads).toBeGreaterThan(20);
});

it('an added store takes no deleted keys from a retired store that returns during its bootstrap', async () => {
  expect((await runSeed(769_770)).failure).toBeUndefined();
});
