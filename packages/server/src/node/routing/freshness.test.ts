import { expect, it } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { isFreshEnough, tooStale } from './freshness.ts';

it('a result meets a bound up to that age, but not if its age is unknown', () => {
  expect([100, 101, null].map((ms) => isFreshEnough(ms, optionsOf({ maxStalenessMs: 100 })))).toEqual([
    true,
    false,
    false,
  ]);
  expect(isFreshEnough(1, optionsOf({ maxStalenessMs: 0 }))).toBe(false);
  expect(tooStale(null, optionsOf({ maxStalenessMs: 0 })).message).toContain('is unknown');
});
