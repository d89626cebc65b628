import { expect, it } from 'vitest';
import type { Replica } from '../placement/by-distance.ts';
import { areMajorityOf, type Loss, mergeLosses } from './loss.ts';

const lossOf = (changes = {}) =>
  ({ stores: ['us-1', 'eu-1'], namespaces: ['shop.1'], mark: 5, placedBy: 1, ...changes }) as unknown as Loss;

it.each([
  { mark: 6 },
  { isRollback: true },
  { stores: ['us-1', 'eu-1', 'ap-1'] },
  { namespaces: ['shop.1', 'bank.1'] },
  { shutOut: ['us-1.a'] },
])('keeps only the greater of two losses, whichever comes first: %j', (more) => {
  const greater = [lossOf(more)];
  expect(mergeLosses([lossOf()], greater)).toEqual(greater);
  expect(mergeLosses(greater, [lossOf(), lossOf(more)])).toBe(greater);
});

it.each([4, 6])('keeps a rollback with the mark %i apart from a loss of disks', (mark) => {
  expect(mergeLosses([lossOf()], [lossOf({ mark, isRollback: true })])).toHaveLength(2);
});

it('keeps losses under different placements apart', () => {
  expect(mergeLosses([lossOf()], [lossOf({ placedBy: 2 })])).toHaveLength(2);
});

it.each([
  [['us-1', 'eu-1', 'ap-1'], true],
  [['us-1', 'eu-1', 'ap-1', 'af-1'], false],
  [['us-1', 'ap-1', 'af-1'], false],
])('takes us-1 and eu-1 for a majority of %j: %s', (stores, isMajority) => {
  expect(
    areMajorityOf(
      lossOf().stores,
      stores.map((store) => ({ store }) as Replica),
    ),
  ).toBe(isMajority);
});
