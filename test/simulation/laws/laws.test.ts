import { expect, it } from 'vitest';
import { runs } from '../../support/runs.ts';
import { HISTORIES_PER_SEED, runSeed } from './run.ts';

const SEEDS = runs(20);

it(`keeps the laws of merging in ${SEEDS * HISTORIES_PER_SEED} random histories`, () => {
  for (let seed = 1; seed <= SEEDS; seed++)
    expect(runSeed(seed).failure, `again: make sim KIND=laws SEED=${seed}`).toBeUndefined();
});
