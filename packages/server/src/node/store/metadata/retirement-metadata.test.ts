import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { entryWithComparison, isComparedSinceRetirement, parseRetirementComparisons } from './retirement-metadata.ts';

const ID = 'us-1.k3x9' as StoreId;
const [EU, AP, NEW] = ['eu-1', 'ap-1', 'new-1'] as StoreName[] as [StoreName, StoreName, StoreName];

it('reads the stored text', () => {
  const compared = parseRetirementComparisons('us-1.k3x9 2 eu-1:5', ID);
  expect([EU, AP, NEW].map((store) => isComparedSinceRetirement(compared, store, 2))).toEqual([true, true, true]);
  expect([EU, AP].map((store) => isComparedSinceRetirement(compared, store, 5))).toEqual([true, false]);
  expect(isComparedSinceRetirement(compared, EU, 6)).toBe(false);
});

it('counts no comparison of a former id', () => {
  expect(isComparedSinceRetirement(parseRetirementComparisons('us-1.old 2 eu-1:5', ID), EU, 2)).toBe(false);
  expect(entryWithComparison('us-1.old 2 ap-1:5', ID, [EU, 5], [EU, AP])).toBe('us-1.k3x9 0 eu-1:5');
});

it('becomes one number when all survivors are compared, and never goes back', () => {
  const first = entryWithComparison('us-1.k3x9 2', ID, [EU, 5], [EU, AP]);
  expect(first).toBe('us-1.k3x9 2 eu-1:5');
  expect(entryWithComparison(first, ID, [EU, 3], [EU, AP])).toBe(first);
  expect(entryWithComparison(first, ID, [AP, 3], [EU, AP])).toBe('us-1.k3x9 3 eu-1:5');
  expect(entryWithComparison(first, ID, [AP, 5], [EU, AP])).toBe('us-1.k3x9 5');
});
