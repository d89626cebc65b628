import { expect, it } from 'vitest';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { formatWritesForTag, lacksWriteOf, showsValueExpiredIn } from './tag-order.ts';

it('names the same writes in the same way, in whatever order they were merged', () => {
  const writes = Object.entries({ 'us-1.aaaa': 1, 'eu-1.bbbb': 36 }) as [StoreId, Sequence][];
  for (const order of [writes, writes.toReversed()])
    expect(formatWritesForTag({ vector: new Map(order) })).toBe('bbbb10~aaaa1~');
});

it.each([
  ['v9.a', 'v10.a', true],
  ['v10.a', 'v10.a', false],
  ['v9.a', 'v10.b', false],
  ['aaaaz~x', 'aaaa10~x', true],
  ['aaaa2~x', 'aaaa2~y', false],
  ['aaaa2~x', 'aaaa1~bbbb1~x', true],
])('the result with the tag %s lacks a write of %s: %s', (tag, other, expected) => {
  expect(lacksWriteOf(tag, other)).toBe(expected);
});

it.each([
  ['aaaa1~x', 2, true],
  ['aaaa1~x.2', 2, true],
  ['aaaa1~x.1', 1, false],
  ['aaaa2~x', 2, false],
])('the result with the tag %s and %i values shows one that has expired for aaaa1~x.1: %s', (tag, values, expected) => {
  expect(showsValueExpiredIn(tag, values, 'aaaa1~x.1')).toBe(expected);
});
