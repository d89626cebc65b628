import { expect, it } from 'vitest';
import { replayCommand } from './kinds.ts';
import { runSeed } from './runner/run.ts';

const SEEDS_OF_A_TEST = 10;

/** Runs these seeds of a kind of the simulator. */
export function itKeepsItsInvariants(kind: string, first: number, last: number): void {
  for (let from = first; from <= last; from += SEEDS_OF_A_TEST) {
    const to = Math.min(from + SEEDS_OF_A_TEST - 1, last);
    it(`keeps its invariants in seeds ${from} to ${to} of ${kind}`, async () => {
      let acknowledged = 0;
      for (let seed = from; seed <= to; seed++) {
        const { failure, counts } = await runSeed(seed, kind.split('+'));
        expect(failure && `${failure.message}\n  again: ${replayCommand(kind, seed)}`).toBeUndefined();
        acknowledged += counts.acknowledged ?? 0;
      }
      expect(acknowledged).toBeGreaterThan(20 * (to - from + 1));
    });
  }
}
