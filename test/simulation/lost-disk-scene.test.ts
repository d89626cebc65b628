import { expect, it } from 'vitest';
import { runSeed } from './lost-disk-scene.ts';

it.each([1, 2, 3])(
  'a new disk takes over what the lost one had chosen, in spite of a higher promise: %i',
  async (seed) => {
    expect((await runSeed(seed)).failure).toBeUndefined();
  },
);
