// @module-tag release/models

import { describe, expect, it } from 'vitest';
import { runSeed } from '../runner/run.ts';

describe('a simulated run', () => {
  it('is the same, event for event, each time that its seed runs', async () => {
    for (const seed of [1, 2, 3, 4, 5, 6, 7, 8]) {
      const first = await runSeed(seed);
      const second = await runSeed(seed);
      expect(second.hash).toBe(first.hash);
      expect(second.events).toBe(first.events);
    }
  });

  it('differs from that of another seed', async () => {
    expect((await runSeed(5)).hash).not.toBe((await runSeed(6)).hash);
  });
});
