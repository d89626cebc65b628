import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { copyIfPlainJson } from './plain-copy.ts';

const ANY = fc.anything({
  withBigInt: true,
  withDate: true,
  withBoxedValues: true,
  withMap: true,
  withSparseArray: true,
});

it('copies a value only if JSON would give the same', async () => {
  let copied = 0;
  await fc.assert(
    fc.property(fc.oneof(ANY, fc.jsonValue(), fc.constant(JSON.parse('{"__proto__":{"a":-0}}'))), (value) => {
      const copy = copyIfPlainJson([value, -0]);
      if (copy === undefined) return;
      copied += 1;
      expect(copy).toStrictEqual(JSON.parse(JSON.stringify([value, -0])));
    }),
    { numRuns: 300 },
  );
  expect(copied).toBeGreaterThan(30);
});

it('shares nothing with the value, and leaves a circular one alone', () => {
  const value = { items: [{ count: 1 }] };
  const copy = copyIfPlainJson(value);
  value.items[0]!.count = 2;
  expect([copy, copyIfPlainJson(Object.assign(value, { self: value }))]).toEqual([
    { items: [{ count: 1 }] },
    undefined,
  ]);
});
