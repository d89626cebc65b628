import { expect, it } from 'vitest';
import {
  EXPIRED,
  isAtOrBefore,
  isRowAfterOffset,
  offsetAfterPage,
  offsetBefore,
  type RowOffset,
  type SourceOffset,
  sharedPageStart,
  WRITTEN,
} from './offset.ts';
import { assertInOrder } from './watch-invariants.ts';

const offset = (sequence: number, timeMs: number, expiredUpTo = 0, untracedRemovalTimeSum = 0) =>
  ({ sequence, timeMs, expiredUpTo, untracedRemovalTimeSum, initialScanFrom: null }) as SourceOffset;
const row = (list: number, sequence: number, timeMs = 0) => ({ list, sequence, timeMs }) as RowOffset;
const PAGE = [row(WRITTEN, 6), row(WRITTEN, 7), row(EXPIRED, 2, 20), row(EXPIRED, 3, 20), row(EXPIRED, 1, 21)];

it('a watcher that stops anywhere in a page has yet to learn exactly the rest', () => {
  for (const [at, next] of PAGE.entries()) {
    const stopped = offsetBefore(next, offset(5, 10), offset(7, 30));
    expect(PAGE.filter((one) => isRowAfterOffset(one, stopped))).toEqual(PAGE.slice(at));
  }
});

it('a shared page begins before both watchers, and takes neither back', () => {
  const [one, other] = [offset(5, 20, 3, 1), offset(7, 20, 2)];
  expect([isAtOrBefore(one, other), isAtOrBefore(other, one)]).toEqual([false, false]);
  expect(sharedPageStart(one, other)).toEqual({ ...offset(5, 20, 2), untracedRemovalTimeSum: null });
  for (const later of [offsetAfterPage(one, other), offsetAfterPage(other, one)])
    expect(later).toMatchObject({ sequence: 7, expiredUpTo: 3 });
});

it.each([
  [1, 0],
  [2, 1],
])('a page that has row %i before row %i stops the watch', (first, second) => {
  expect(() => assertInOrder([PAGE[first]!, PAGE[second]!], offset(5, 10))).toThrow('rule 1');
});
