import { expect, it } from 'vitest';
import { BoundedMap } from './bounded-map.ts';

it('a full map forgets the key that was added first, and none for a key that it has', () => {
  const map = new BoundedMap<string, number>(2).set('a', 1).set('b', 2).set('a', 3);
  expect(Object.fromEntries(map)).toEqual({ a: 3, b: 2 });
  expect(Object.fromEntries(map.set('c', 4))).toEqual({ b: 2, c: 4 });
});
