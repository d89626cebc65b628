import { expect, it } from 'vitest';
import { SeededRandom } from './seeded-random.ts';

it('draws the same numbers in each attempt, and other ones in each step', () => {
  let seed = 0;
  const source = { uint32: () => seed++ };
  const attemptOf = (step: SeededRandom) => {
    const draws = step.newGenerator();
    return [draws.uint32(), draws.uint32()];
  };
  const step = new SeededRandom(source);
  const first = attemptOf(step);
  expect(attemptOf(step)).toEqual(first);
  expect(new Set([...first, ...attemptOf(new SeededRandom(source))]).size).toBe(4);
});
