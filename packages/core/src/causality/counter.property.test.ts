import fc from 'fast-check';
import { describe, it } from 'vitest';
import { play, steps } from './counter-model.testing.ts';

describe('a counter of several regions', () => {
  it('adds up exactly over resets, deletes, merges and removal, with whatever a writer had seen', () => {
    fc.assert(
      fc.property(steps, (history) => play(history, false)),
      { numRuns: 1_000 },
    );
  });

  it('adds up where the last writer wins', () => {
    fc.assert(
      fc.property(steps, (history) => play(history, true)),
      { numRuns: 500 },
    );
  });
});
