// @module-tag ci

import { expect, it } from 'vitest';
import { runSeed } from '../../runner/run.ts';

it('busy sessions and watchers go on through graceful restarts, and soon after a crash', async () => {
  const { failure, counts } = await runSeed(3, ['availability', 'three-zones', 'many-stores', 'plain']);
  expect(failure?.message).toBeUndefined();
  // The faults must have reached the clients.
  expect(counts.moves).toBeGreaterThan(0);
  expect(counts.failedSessionCalls).toBeGreaterThan(0);
  expect(counts.events).toBeGreaterThan(100);
});
