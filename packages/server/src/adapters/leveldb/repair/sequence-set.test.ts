import { expect, it } from 'vitest';
import { SequenceSet } from './sequence-set.ts';

it('finds exactly the sequences that were added, across pages and wide gaps', () => {
  const added = [...Array.from({ length: 9_000 }, (_, at) => 5 + 3 * at), 2 ** 32 + 30_000, 2 ** 52];
  const set = new SequenceSet();
  for (const sequence of added) set.add(sequence);
  expect(added.filter((sequence) => set.mark(sequence - 1) || set.mark(sequence + 1))).toEqual([]);
  const even = added.filter((sequence) => sequence % 2 === 0);
  expect(even.every((sequence) => set.mark(sequence))).toBe(true);
  expect(added.filter((sequence) => set.isMarked(sequence))).toEqual(even);
});
