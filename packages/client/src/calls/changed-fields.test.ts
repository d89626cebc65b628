import { expect, it } from 'vitest';
import { parseExact } from '../json/exact-json.ts';
import { changesBetween, overwritesSibling } from './changed-fields.ts';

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

it.each([
  [['a'], { 0: 'a', length: 1 }],
  [{}, []],
  [{ 0: 'a' }, ['a']],
  [[{ a: 1 }], [{ a: 1, b: 2 }]],
  [[JSON.parse('{"__proto__":{}}')], [{ a: {} }]],
  [parseExact('1.0'), { rawJSON: '1.0' }],
])('notices a change from %j to the similar %j', (old, next) => {
  expect(changesBetween({ field: old }, { field: next })).toStrictEqual({ merge: { field: next } });
});

it('tells a removed field from one that becomes null, which a plain merge patch cannot', () => {
  const { merge, removeWith } = changesBetween({ gone: 1, empty: 1 }, { empty: null });
  expect([merge, removeWith]).toEqual([{ gone: removeWith, empty: null }, expect.any(String)]);
});
