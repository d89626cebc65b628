import { expect, it } from 'vitest';
import { seedsInOrder } from './known-seeds.ts';

it('a known seed changes the order of a search, but not which seeds it has', () => {
  expect(seedsInOrder(4, 3)).toEqual([3, 1, 2, 4]);
  expect(seedsInOrder(4, 5)).toEqual([1, 2, 3, 4]);
  expect(seedsInOrder(4, undefined)).toEqual([1, 2, 3, 4]);
});
