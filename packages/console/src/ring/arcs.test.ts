import { expect, it } from 'vitest';
import { buildArcsPath } from './arcs.ts';

it('draws a whole ring in two halves', () => {
  expect(buildArcsPath([0, 1, 2, 3], 4, 9)).toBe('M0 -9A9 9 0 0 1 0 9A9 9 0 0 1 0 -9');
});

it('joins neighbours, clockwise from the top', () => {
  expect(buildArcsPath([3, 2, 6], 8, 9).match(/M[^A]+/g)).toEqual(['M9 0', 'M-9 0']);
});
