import type { Sequence } from '@meridian/core/base/ids';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { StoreCommit } from '../../ports/store.ts';
import { OrderedCommits } from './ordered-commits.ts';

const commit = (from: number, upTo: number, listsAllRows = true): StoreCommit => ({
  from: from as Sequence,
  upTo: upTo as Sequence,
  rows: [],
  listsAllRows,
});

function commitsFrom(at: number) {
  const delivered: StoreCommit[] = [];
  let gaps = 0;
  const commits = new OrderedCommits(
    at as Sequence,
    (one) => delivered.push(one),
    () => {
      gaps += 1;
    },
  );
  return { commits, delivered, gaps: () => gaps, ends: () => delivered.map(({ upTo }) => upTo) };
}

describe('ordered commits', () => {
  it('delivers at once what arrives in order', () => {
    const { commits, ends, gaps } = commitsFrom(0);
    for (const one of [commit(0, 2), commit(2, 3), commit(3, 9)]) commits.add(one);
    expect(ends()).toEqual([2, 3, 9]);
    expect(gaps()).toBe(0);
  });

  it('keeps a commit that is early until those before it arrive, and reports the gap', () => {
    const { commits, ends, gaps } = commitsFrom(0);
    commits.add(commit(5, 7));
    commits.add(commit(2, 5));
    expect([ends(), commits.hasGap, gaps()]).toEqual([[], true, 2]);
    commits.add(commit(0, 2));
    expect([ends(), commits.hasGap, commits.deliveredTo]).toEqual([[2, 5, 7], false, 7]);
  });

  it('fills a gap from the index, and drops early commits that the index has delivered', () => {
    const { commits, ends } = commitsFrom(0);
    commits.add(commit(4, 6));
    commits.add(commit(8, 9));
    expect(commits.addPage(commit(0, 5, false))).toBe(true);
    expect(commits.addPage(commit(5, 8))).toBe(true);
    expect([ends(), commits.hasGap]).toEqual([[5, 8, 9], false]);
  });

  it('ignores a page if commits were delivered while it was read', () => {
    const { commits, ends } = commitsFrom(0);
    commits.add(commit(0, 3));
    expect(commits.addPage(commit(0, 5))).toBe(false);
    expect(ends()).toEqual([3]);
  });

  it('starts again if the database has lost commits', () => {
    const { commits, ends } = commitsFrom(0);
    commits.add(commit(0, 9));
    commits.add(commit(12, 13));
    commits.reset();
    commits.addPage(commit(0, 6));
    expect([ends(), commits.hasGap]).toEqual([[9, 6], false]);
  });

  it('delivers each commit once and in order, however they arrive', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 1, maxLength: 40 }),
        fc.iterator(fc.nat(), { minLength: Infinity }),
        (lengths, chance) => {
          const ends = lengths.map((_length, at) => lengths.slice(0, at + 1).reduce((sum, one) => sum + one));
          const all = ends.map((end, at) => commit(ends[at - 1] ?? 0, end));
          const { commits, delivered } = commitsFrom(0);
          const pick = (below: number): number => (chance.next().value ?? 0) % below;
          const coming = [...all, ...all.filter(() => pick(3) === 0)];
          while (coming.length > 0) commits.add(coming.splice(pick(coming.length), 1)[0] as StoreCommit);
          expect(delivered).toEqual(all);
        },
      ),
    );
  });
});
