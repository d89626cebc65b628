import { expect, it } from 'vitest';
import { changesBetween, overwritesSibling } from './changed-fields.ts';
import { parseExact } from './exact-json.ts';

it.each([
  [[1], [2]],
  [[1], [1, 2]],
  [[], {}],
  [[{ a: 1 }], [{ b: 1 }]],
])('sends only the field that has changed from %j to %j', (old, next) => {
  const changes = changesBetween({ same: [{ x: 1, y: 2 }], field: old }, { same: [{ y: 2, x: 1 }], field: next });
  expect(changes).toStrictEqual({ merge: { field: next } });
});

it.each([
  [{ a: 2 }, true],
  [{ a: 1, b: 2 }, false],
  [{ b: 2 }, false],
])('a change of a field takes something that only the sibling %j has: %s', (sibling, isTaken) => {
  expect(overwritesSibling({ a: 3 }, { a: 1 }, sibling)).toBe(isTaken);
});

it('takes an object with a field named rawJSON for an object, and an exact number for a number', () => {
  const hook = { rawJSON: '{"id":7}' };
  expect(changesBetween({ hook: { ...hook, card: 1 } }, { hook })).toStrictEqual({ merge: { hook: { card: null } } });
  const price = parseExact('2.0');
  expect(changesBetween({ price: parseExact('1.0') }, { price })).toStrictEqual({ merge: { price } });
});
