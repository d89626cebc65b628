import { describe, expect, it } from 'vitest';
import { runs } from '../../../../../test/support/runs.ts';
import { type RunOptions, runRegister } from './register-run.testing.ts';

const SEEDS = runs(2500);
const ALL = { wipes: true, restarts: true, expiry: true };
const REMOVAL = { restarts: true, expiry: true, removal: true };

function firstBad(seeds: number, options: RunOptions): object | undefined {
  for (let seed = 1; seed <= seeds; seed++) {
    const { faults, story } = runRegister(seed, options);
    if (faults.length > 0) return { seed, faults, story: story.join('\n') };
  }
  return undefined;
}

describe.each([3, 5])('registers on %i acceptors', (acceptors) => {
  it('are linearizable, one value a ballot, whatever the network does', { tags: 'ci' }, () => {
    expect(firstBad(SEEDS, { acceptors })).toBeUndefined();
  });

  it('are so while acceptors and proposers restart, values expire, and stores are lost and replaced', {
    tags: 'ci',
  }, () => {
    expect(firstBad(SEEDS, { acceptors, ...ALL })).toBeUndefined();
  });

  it('are so while stores remove what was deleted', { tags: 'ci' }, () => {
    expect(firstBad(SEEDS, { acceptors, ...REMOVAL })).toBeUndefined();
    expect(firstBad(SEEDS, { acceptors, ...REMOVAL, wipes: true })).toBeUndefined();
  });

  it('count exactly, also several increments together, repeated and within bounds', { tags: 'ci' }, () => {
    expect(firstBad(SEEDS / 2, { acceptors, ...ALL, counters: true })).toBeUndefined();
  });

  it('are tried where operations return results, changes take one round, and others have to try again', () => {
    const results = Array.from({ length: 60 }, (_, at) => runRegister(at + 1, { acceptors }));
    const sum = (of: (run: (typeof results)[number]) => number): number =>
      results.reduce((total, run) => total + of(run), 0);
    expect(sum(({ answered }) => answered)).toBeGreaterThan(60 * 5);
    expect(sum(({ oneRound }) => oneRound)).toBeGreaterThan(15);
    expect(sum(({ retries }) => retries)).toBeGreaterThan(60);
    expect(sum(({ settled }) => settled)).toBeGreaterThan(2);
  });

  it('run the same for the same seed', () => {
    expect(runRegister(7, { acceptors, ...ALL })).toEqual(runRegister(7, { acceptors, ...ALL }));
  });
});
