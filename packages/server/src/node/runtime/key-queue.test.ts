import { expect, it } from 'vitest';
import { KeyQueue } from './key-queue.ts';

/** Each letter is a key. */
function lineOf(...waiters: readonly string[]) {
  const line = new KeyQueue<{ keys: string[] }>();
  for (const keys of waiters) line.add({ keys: Array.from(keys) });
  return { line, left: () => line.waiters.map(({ keys }) => keys.join('')) };
}

it('a waiter holds up those who need one of its keys, even a free one, and nobody else', () => {
  const { line, left } = lineOf('ab', 'bc', 'd', 'ec', 'd');
  line.advance(({ keys }, isFirst) => isFirst && !keys.includes('a'));
  expect(left()).toEqual(['ab', 'bc', 'ec']);
});

it('a waiter can be put in front, and holds up nobody once it is removed', () => {
  const { line, left } = lineOf('b');
  const stuck = { keys: ['a', 'b'] };
  const advance = () => line.advance((waiter, isFirst) => isFirst && waiter !== stuck);
  line.add(stuck, 0);
  advance();
  expect(left()).toEqual(['ab', 'b']);
  line.remove(stuck);
  advance();
  expect(left()).toEqual([]);
});
