import { expect, it } from 'vitest';
import { groupedPositions, shortStoreLabels } from './grouping.ts';

const store = (owned: number[], arriving: number[] = [], leaving: number[] = []) => ({ owned, arriving, leaving });

it('gives each store one arc, which ends with its moving partitions', () => {
  const positionOf = groupedPositions([store([0, 2, 4], [], [1]), store([1, 3, 5], [1])]);
  expect([0, 2, 4, 3, 5, 1].map(positionOf)).toEqual([0, 1, 2, 3, 4, 5]);
});

it('keeps partitions that leave the region, or that it lacks, off the arcs of its stores', () => {
  const positionOf = groupedPositions([store([5], [], [2, 3])]);
  expect([5, 2, 3, 0].map(positionOf)).toEqual([0, 1, 2, 3]);
});

it('labels stores with their own numbers only if those are distinct', () => {
  expect(shortStoreLabels(['us-1', 'us-10', 'us-3'])).toEqual(['1', '10', '3']);
  expect(shortStoreLabels(['a-1', 'b-1'])).toEqual(['1', '2']);
  expect(shortStoreLabels(['us-7', 'us-107'])).toEqual(['1', '2']);
});
