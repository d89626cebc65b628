// @module-tag release/models

import { describe, expect, it } from 'vitest';
import type { Rule } from './stream-model.testing.ts';
import { type RunOptions, runStreams } from './stream-run.testing.ts';
// The same properties, with ten times as many cases.
import './change-stream.property.test.ts';

/**
 * The seeds in which a rule's absence shows as the fault that its test names. Of the first 2,000 seeds it does in 65, 1,872, 1,811,
 * 57, 230, 121, 1, 22 and 7, in this order.
 */
const SEEDS_TO_FIND: Readonly<Record<Rule, readonly [first: number, last: number]>> = {
  guard: [1, 200],
  'claim-apart-from-cursor': [1, 20],
  'filter-by-claim': [1, 20],
  'no-gaps': [1, 200],
  fill: [1, 100],
  'merged-before-report': [1, 200],
  'whole-vector': [100, 200],
  'write-has-seen': [1, 300],
  absence: [1, 1000],
};

describe('what each rule prevents', () => {
  it('the guard on the claim: a late record revives what was deleted and collected', () => {
    expectFound('guard', 'revived');
  });

  it('a claim apart from the cursor: acknowledged writes are taken for merged, and lost', () => {
    expectFound('claim-apart-from-cursor', 'lost');
  });

  it('a filter by the claim: rows that moved past the cursor are skipped, and lost', () => {
    expectFound('filter-by-claim', 'lost');
  });

  it('no batch over a gap: what a lost batch held is taken for merged', () => {
    expectFound('no-gaps', 'lost');
  });

  it('a bootstrap with all records: writes of a store that is gone never reach the one in its place', () => {
    expectFound('fill', 'diverged', { wipes: true });
  });

  it('claims that count only once all is merged: a value that was written beside a delete arrives after its removal', () => {
    expectFound('merged-before-report', 'unequal');
  });

  it('a whole vector that all have seen: what the delete had replaced comes back from a lost store', () => {
    expectFound('whole-vector', 'revived', { wipes: true, copies: true });
  });

  it('a write that has seen what was removed: a fast clock hides it where the delete is still held', () => {
    expectFound('write-has-seen', 'diverged', { isLww: true });
  });

  it('absence as deletion: an old copy brings back what the others have removed', () => {
    expectFound('absence', 'revived', { wipes: true, copies: true });
  });
});

function expectFound(rule: Rule, fault: string, options: RunOptions = {}): void {
  const [first, last] = SEEDS_TO_FIND[rule];
  for (let seed = first; seed <= last; seed++) {
    const { faults } = runStreams(seed, { ...options, without: rule });
    if (!faults.some((text) => text.startsWith(fault))) continue;
    expect(runStreams(seed, options).faults, `seed ${seed} with all rules`).toEqual([]);
    return;
  }
  expect.fail(`without the rule "${rule}" nothing was ${fault} in the seeds ${first} to ${last}`);
}
