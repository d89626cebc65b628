import { expect, it } from 'vitest';
import {
  EXPIRED,
  earlierOf,
  isAtOrBefore,
  isBeyond,
  laterOf,
  offsetBefore,
  type RowOffset,
  type SourceOffset,
  WRITTEN,
} from './offset.ts';
import { assertInOrder } from './watch-invariants.ts';

const offset = (sequence: number, timeMs: number, expiredUpTo = 0, untraced = 0) =>
  ({ sequence, timeMs, expiredUpTo, untraced, walkFrom: null }) as SourceOffset;
const row = (list: number, sequence: number, timeMs = 0) => ({ list, sequence, timeMs }) as RowOffset;
const PAGE = [row(WRITTEN, 6), row(WRITTEN, 7), row(EXPIRED, 2, 20), row(EXPIRED, 3, 20), row(EXPIRED, 1, 21)];

it('a watcher that stops anywhere in a page has yet to learn exactly the rest', () => {
  for (const [at, next] of PAGE.entries()) {
    const stopped = offsetBefore(next, offset(5, 10), offset(7, 30));
    expect(PAGE.filter((one) => isBeyond(one, stopped))).toEqual(PAGE.slice(at));
  }
});

it('a shared page begins before both watchers, and takes neither back', () => {
  const [one, other] = [offset(5, 20, 3, 1), offset(7, 20, 2)];
  expect([isAtOrBefore(one, other), isAtOrBefore(other, one)]).toEqual([false, false]);
  expect(earlierOf(one, other)).toEqual({ ...offset(5, 20, 2), untraced: null });
  for (const later of [laterOf(one, other), laterOf(other, one)])
    expect(later).toMatchObject({ sequence: 7, expiredUpTo: 3 });
});

it.each([
  [1, 0],
  [2, 1],
])('a page that has row %i before row %i stops the watch', (first, second) => {
  expect(() => assertInOrder([PAGE[first]!, PAGE[second]!], offset(5, 10))).toThrow('rule 1');
});
