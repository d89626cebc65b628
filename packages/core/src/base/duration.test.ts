import { expect, it } from 'vitest';
import { parseDurationMs } from './duration.ts';

it.each([
  ['0ms', 0],
  ['1.6ms', 2],
  ['1.5s', 1_500],
  ['2m', 120_000],
  ['1h', 3_600_000],
  ['35d', 3_024_000_000],
])('reads %s as %i ms', (text, ms) => {
  expect([parseDurationMs(text), parseDurationMs(text, 's')]).toEqual([ms, ms]);
});

it('reads a number without a unit only if the caller names one', () => {
  expect([parseDurationMs('5'), parseDurationMs('5', 's')]).toEqual([undefined, 5_000]);
});

it.each(['', 's', '-5s', '5sec', '5 s', '1M', '1w', '1h30m', '1,5h', '1e3s', '1.5', '86.400', '999999999999d'])(
  'does not read %j',
  (text) => expect(parseDurationMs(text, 's')).toBeUndefined(),
);
