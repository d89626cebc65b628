import { expect, it } from 'vitest';
import { runs } from '../../support/runs.ts';
import { historyOf } from './histories.ts';
import { HISTORIES_PER_SEED, lawsBrokenBy, runSeed } from './run.ts';

const SEEDS = runs(20);

it(`keeps the laws of merging in ${SEEDS * HISTORIES_PER_SEED} random histories`, () => {
  for (let seed = 1; seed <= SEEDS; seed++)
    expect(runSeed(seed).failure, `again: make sim KIND=laws SEED=${seed}`).toBeUndefined();
});

it('keeps a put that has lost a field, if the winner is replaced at a replica that has only the put', () => {
  expect(lawsBrokenBy(historyOf(77_011_399))).toEqual([]);
});
