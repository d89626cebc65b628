import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { KeySearch } from './key-search.ts';

function searchIn(keys: readonly Buffer[], onCompare = () => {}): KeySearch {
  const keyAt = (place: number) => keys[place] as Buffer;
  const isBelow = (place: number, key: Buffer) => {
    onCompare();
    return keyAt(place).compare(key) < 0;
  };
  return new KeySearch({ count: keys.length, keyAt, isBelow });
}

const ascending = (keys: readonly Buffer[]) => keys.toSorted((one, other) => one.compare(other));

it('finds the same place as a comparison with each key', async () => {
  const anyKey = fc
    .tuple(
      fc.constantFrom('', 'p', 'pre', 'prefix', 'prefix', 'prefix', 'prefix', 'q'),
      fc.array(fc.constantFrom(0, 1, 4, 0x7f, 0x80, 0xff), { maxLength: 6 }),
    )
    .map(([start, rest]) => Buffer.concat([Buffer.from(start), Buffer.from(rest)]));
  await fc.assert(
    fc.property(fc.array(anyKey, { minLength: 1 }), fc.array(anyKey), (some, others) => {
      const keys = ascending(some);
      const search = searchIn(keys);
      const wanted = [...others, ...some];
      const places = wanted.map((key) => keys.filter((one) => one.compare(key) < 0).length);
      expect(wanted.map((key) => search.lowerBound(key))).toEqual(places);
    }),
    { numRuns: 200 },
  );
});

it('compares hardly any keys, although those at the ends lack the prefix of the others', () => {
  const keyOf = (number: number) => Buffer.from(`records/user:${(Math.imul(number, 0x9e3779b1) >>> 0).toString(16)}`);
  const keys = Array.from({ length: 500 }, (_none, at) => keyOf(at));
  let comparisons = 0;
  const search = searchIn(ascending([Buffer.from('index/1'), ...keys, Buffer.from('s')]), () => comparisons++);
  for (let at = 0; at < 1_000; at++) search.lowerBound(keyOf(500 + at));
  expect(comparisons).toBeLessThan(100);
});
