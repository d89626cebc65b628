import { expect, it } from 'vitest';
import { knownSeeds } from './known-seeds.ts';
import { FINDS, itPassesRecordedRuns, MAIN_KINDS } from './recorded-runs.testing.ts';

it('each planted bug that needs a seed has a recorded one', () => {
  const seeds = knownSeeds();
  const unrecorded = FINDS.map(({ bug }) => bug).filter((bug) => seeds[bug] === undefined);
  expect(unrecorded, 'Run "make bug-seeds MISSING=1".').toEqual([]);
});

it('each main kind has a run', () => {
  expect(FINDS.map(({ kind }) => kind)).toEqual(expect.arrayContaining(MAIN_KINDS));
});

itPassesRecordedRuns('quick', 'ci');
