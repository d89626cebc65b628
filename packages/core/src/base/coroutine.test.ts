import { expect, it } from 'vitest';
import { pausesOf } from './coroutine.testing.ts';
import { mapWithPauses, STEP_LENGTH } from './coroutine.ts';

it.each([
  [63, 0, 0],
  [64, 0, 1],
  [128, 0, 2],
  [4, STEP_LENGTH / 2, 2],
])('a loop over %i texts of length %i pauses %i times', (count, length, pauses) => {
  expect(pausesOf(mapWithPauses(new Array<string>(count).fill('x'.repeat(length)), String))).toBe(pauses);
});
