import { describe, expect, it } from 'vitest';
import type { LayoutRegion } from '../layout.ts';
import { regionOf } from './layout.testing.ts';
import { findRegionProblem, findStoreHistoryProblems } from './ring-history-check.ts';

const before = [regionOf('us', ['us-1', 'us-2', 'us-3@2']), regionOf('eu', ['eu-1'])];
const problems = (...us: Parameters<typeof regionOf> extends [string, ...infer Rest] ? Rest : never) =>
  findStoreHistoryProblems(before, [regionOf('us', ...us), regionOf('eu', ['eu-1'])]);

describe('the history of a changed layout', () => {
  it('may go on with the next version', () => {
    expect(problems(['us-1', 'us-2', 'us-3@2'])).toEqual([]);
    expect(problems(['us-1', 'us-2', 'us-3@2', 'us-4@3'])).toEqual([]);
    expect(problems(['us-1', 'us-3@2'], ['us-2@1-3'])).toEqual([]);
    expect(problems(['us-1', 'us-2@3', 'us-3@2'], ['us-2@1-3'])).toEqual([]);
  });

  it('must say when a store came, left, or got another capacity', () => {
    expect(problems(['us-1', 'us-2', 'us-3@2', 'us-4'])).toEqual([
      'The store us-4 is new: give it "joined: 3" (the next layout version) in the cluster file.',
    ]);
    expect(problems(['us-1', 'us-2'])).toEqual([
      'The store us-3 is missing from the new layout. To remove it, edit the cluster file: add { name: us-3, capacity: 1, joined: 2, left: 3 } to "formerStores".',
    ]);
    const [first, ...others] = before[0]!.stores;
    const larger: LayoutRegion = { ...before[0]!, stores: [{ ...first!, capacity: 2 }, ...others] };
    expect(findStoreHistoryProblems(before, [larger])).toEqual([
      'The store us-1 has a different "capacity" or "joined" than in the current layout. In the cluster file, add { name: us-1, capacity: 1, joined: 1, left: 3 } to "formerStores", and give the store "joined: 3".',
    ]);
  });

  it('adds one version', () => {
    expect(problems(['us-1', 'us-2', 'us-3@2', 'us-4@4'])).toEqual([
      'The store us-4 is new: give it "joined: 3" (the next layout version) in the cluster file.',
    ]);
    expect(problems(['us-1', 'us-3@2'], ['us-2@1-4'])).toEqual([expect.stringContaining('left: 3 }')]);
  });

  it('keeps former stores, and does not bring one back in a version that has passed', () => {
    const known = [regionOf('us', ['us-1'], ['us-2@1-3'])];
    expect(findStoreHistoryProblems(known, [regionOf('us', ['us-1'])])).toEqual([expect.stringContaining('left: 3 }')]);
    expect(findStoreHistoryProblems(known, [regionOf('us', ['us-1', 'us-2@3'], ['us-2@1-3'])])).toEqual([
      'The store us-2 is new: give it "joined: 4" (the next layout version) in the cluster file.',
    ]);
  });

  it('begins anew in a new region, with one version', () => {
    const withNew = (...ap: readonly string[]) => findStoreHistoryProblems(before, [...before, regionOf('ap', ap)]);
    expect([withNew('ap-1', 'ap-2'), withNew('ap-1@3', 'ap-2@3')]).toEqual([[], []]);
    expect(withNew('ap-1', 'ap-2@2')).toEqual([expect.stringContaining('The region ap is new')]);
  });
});

describe('regions of a request', () => {
  it('have no name twice, and no store twice in one version', () => {
    expect(findRegionProblem(before)).toBeUndefined();
    expect(findRegionProblem([regionOf('us', ['us-1@3'], ['us-1@1-3'])])).toBeUndefined();
    const wrong = [
      [regionOf('us', ['us-1']), regionOf('us', ['us-2'])],
      [regionOf('us', ['same']), regionOf('eu', ['same'])],
      [regionOf('us', ['us-1@2'], ['us-1@1-3'])],
      [regionOf('us', ['us-1'], ['us-2@3-3'])],
    ];
    expect(wrong.map(findRegionProblem)).toEqual([
      'Two regions have the name us. Rename one in the cluster file.',
      'Two stores have the name same. Rename one in the cluster file.',
      expect.stringContaining('us has the store us-1 twice'),
      expect.stringContaining('us-2 must leave in a later version'),
    ]);
  });
});
