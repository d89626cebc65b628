import { expect, it } from 'vitest';
import { copyIfPlainJson } from './plain-copy.ts';

it('copies every kind of JSON value', () => {
  const value = { text: 'a', flag: false, none: null, items: [1.5] };
  expect(copyIfPlainJson(value)).toStrictEqual(value);
});

it.each([
  ['an array with `toJSON`', Object.assign([1], { toJSON: () => 2 })],
  ['a map', new Map()],
  ['a rounded integer', 2 ** 53],
  ['a bigint', 1n],
  ['an undefined item', [undefined]],
  ['an undefined field', { a: undefined }],
  ['a field named `__proto__`', JSON.parse('{"__proto__":{}}')],
])('does not copy %s', (_what, value) => expect(copyIfPlainJson({ value })).toBeUndefined());
