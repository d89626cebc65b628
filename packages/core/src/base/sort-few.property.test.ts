import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { sortFew } from './sort-few.ts';

it('sorts like the built-in sort, and keeps equal items in their order', async () => {
  const byRank = (one: { rank: number }, other: { rank: number }): number => one.rank - other.rank;
  await fc.assert(
    fc.property(fc.array(fc.nat(4), { maxLength: 20, size: 'max' }), (ranks) => {
      const items = ranks.map((rank, at) => ({ rank, at }));
      expect(sortFew([...items], byRank)).toEqual(items.toSorted(byRank));
    }),
  );
});
