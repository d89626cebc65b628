import * as fc from 'fast-check';
import { describe, it } from 'vitest';
import { play, steps, upgradeTimes } from './counter-model.testing.ts';

describe('a counter of several regions', () => {
  it('adds up exactly over resets, deletes, merges and removal, with whatever a writer had seen', {
    tags: 'ci',
  }, async () => {
    await fc.assert(
      fc.property(steps, upgradeTimes, (history, upgradeAtMs) => play(history, false, upgradeAtMs)),
      { numRuns: 1_000 },
    );
  });

  it('adds up where the last writer wins', { tags: 'ci' }, async () => {
    await fc.assert(
      fc.property(steps, upgradeTimes, (history, upgradeAtMs) => play(history, true, upgradeAtMs)),
      { numRuns: 500 },
    );
  });
});
