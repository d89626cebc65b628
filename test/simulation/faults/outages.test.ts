// @module-tag ci

import { expect, it } from 'vitest';
import { runSeed } from '../runner/run.ts';

it('a cluster of 27 stores keeps all invariants while some node is always down', async () => {
  const { failure, counts } = await runSeed(1, ['sessions', 'registers', 'large-cluster', 'outages', 'plain']);
  expect(failure?.message).toBeUndefined();
  // A cluster that rejects everything would break no invariant.
  expect(counts.acknowledged).toBeGreaterThan(100);
});
