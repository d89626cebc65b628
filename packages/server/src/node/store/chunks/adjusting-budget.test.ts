import { expect, it } from 'vitest';
import { AdjustingBudget } from './adjusting-budget.ts';

it('adjusts no digests while a flood of writes lasts, and all of them soon after it', () => {
  const budget = new AdjustingBudget();
  let nowMs = 0;
  /** Plays ten seconds, in which ten changes take a millisecond. Returns the share of commits that were adjusted. */
  const adjustedAt = (changes: number): number => {
    let adjusted = 0;
    for (let commit = 0; commit < 100; commit++, nowMs += 100) {
      if (!budget.admitChanges(changes, nowMs)) continue;
      budget.spend(changes / 10);
      adjusted += 1;
    }
    return adjusted / 100;
  };
  expect([10, 100, 100, 100, 10, 10].map(adjustedAt)).toEqual([1, 0.2, 0, 0, 0, 1]);
});
