import { expect, it } from 'vitest';
import { parseStalenessMs } from './staleness.ts';

it('reads a time with its unit as whole milliseconds', () => {
  expect(['0ms', '1.6ms', '1.5s', '2m', '1h'].map(parseStalenessMs)).toEqual([0, 2, 1_500, 120_000, 3_600_000]);
});

it.each(['5', '-5s', '5sec', '1d', '1234567890s'])('does not read %j', (text) =>
  expect(parseStalenessMs(text)).toBeUndefined(),
);
