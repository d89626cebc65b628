import { expect, it } from 'vitest';
import { KeyBloomFilter } from './key-bloom-filter.ts';

it('has every key that was added, and few others, until it is full', () => {
  const filter = new KeyBloomFilter(0);
  const keyOf = (at: number) => `default.1\0cart:${at}`;
  let added = 0;
  for (; added < 500_000; added++) filter.add(`r${keyOf(added)}`, 1);
  const count = (from: number) =>
    Array.from({ length: 100_000 }, (_none, at) => keyOf(from + at)).filter((key) => filter.mayHold(key)).length;
  expect(count(0)).toBe(100_000);
  expect(count(added)).toBeLessThan(100);
  for (; !filter.isFull; added++) filter.add('a');
  expect(added).toBeGreaterThan(5_000_000);
  expect(added).toBeLessThan(6_000_000);
});
