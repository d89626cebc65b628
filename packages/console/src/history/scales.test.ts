import { expect, it } from 'vitest';
import { buildSvgPath, chooseSpanMinutes, roundUpAxisMax } from './scales.ts';

it('the axes end at round numbers', () => {
  expect([0, 0.3, 1, 1.1, 20, 21, 501].map(roundUpAxisMax)).toEqual([1, 1, 1, 2, 20, 50, 1_000]);
  expect([0, 6, 59, 200].map((minutes) => chooseSpanMinutes(minutes * 60_000))).toEqual([5, 15, 60, 60]);
});

it('a line has a gap where nothing is known', () => {
  const samples = [0, 5, null, 10].map((value, at) => ({ atMs: 10 * at, value }));
  expect(buildSvgPath(samples, 0, 40, 10)).toBe('M0.0 100.0h0L25.0 50.0M75.0 0.0h0');
});
