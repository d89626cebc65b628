import { expect, it } from 'vitest';
import { runSeed } from './run.ts';

it('the embedded store agrees with a plain map, through slow scans, compactions, restarts and kills', async () => {
  expect((await runSeed(1)).failure, 'again: make sim KIND=engine SEED=1').toBeUndefined();
});
