// @module-tag ci

import { expect, it } from 'vitest';
import { runLives } from './run.ts';

it('the embedded store agrees with a plain map, through slow scans, compactions, restarts and kills', async () => {
  expect((await runLives(1, ['stop', 'kill', 'stop'])).failure).toBeUndefined();
});
