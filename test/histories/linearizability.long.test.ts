// @module-tag release/models

import { describe, expect, it } from 'vitest';
import { checkLinearizable } from './linearizability.ts';
import { casRegisterModel } from './model.ts';
import type { Operation } from './operation.ts';
import { type Choices, linearizableHistory } from './random-history.ts';
// The same properties, with ten times as many cases.
import './linearizability.property.test.ts';

/**
 * Random choices that are the same in every run (a linear congruential generator with the constants of Numerical
 * Recipes).
 */
function choicesOf(seed: number): Choices {
  let state = seed >>> 0;
  return {
    below: (bound) => {
      state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
      return Math.floor((state / 2 ** 32) * bound);
    },
  };
}

const LARGE = { operations: 30_000, values: Number.POSITIVE_INFINITY, reach: 5, openEvery: 300 };

describe('the linearizability checker on a large history', () => {
  const history = linearizableHistory(choicesOf(7), LARGE);
  const seen = history.filter(({ f, outcome, output }) => f === 'read' && outcome === 'ok' && output !== null);

  it('decides 30,000 operations on one key, more than 80 of them open', () => {
    expect(history.filter(({ outcome }) => outcome === 'open').length).toBeGreaterThan(80);
    expect(checkLinearizable(history, casRegisterModel).verdict).toBe('linearizable');
  });

  it('finds a stale read, and names it', () => {
    const [old, fresh] = [seen[1_000], seen[2_000]] as [Operation, Operation];
    const stale = { ...fresh, output: old.output };
    const verdict = checkLinearizable(
      history.map((one) => (one === fresh ? stale : one)),
      casRegisterModel,
    );
    expect(verdict.verdict).toBe('violated');
    if (verdict.verdict === 'violated') expect(verdict.stuck).toContainEqual(stale);
  });

  it('is undecided when its steps are used up', () => {
    expect(checkLinearizable(history, casRegisterModel, { stepsMax: 10_000 }).verdict).toBe('undecided');
  });
});
