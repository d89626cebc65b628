import { expect, expectTypeOf, it } from 'vitest';
import { MalformedBytes } from './bytes.ts';
import {
  bytes,
  exactValue,
  flag,
  list,
  nullable,
  oneOf,
  oneOfOrLater,
  requireShape,
  type Shape,
  text,
  tuple,
  wholeNumber,
  withOptionalFields,
} from './shape.ts';

const KINDS = [tuple({ kind: exactValue(0) }, { flag }), tuple({ kind: exactValue(1) })] as const;

it.each<[Shape<unknown>, taken: unknown[], refused: unknown[]]>([
  [wholeNumber, [0, 2 ** 53 - 1], [-1, 0.5, 2 ** 53, '1']],
  [bytes, [new Uint8Array()], [[], '']],
  [text(2), ['', 'ab'], ['abc', ['a']]],
  [exactValue(1), [1], ['1', 2]],
  [nullable(flag), [null, false], [undefined, 0]],
  [list(wholeNumber, 2), [[], [1, 2]], [[1, 2, 3], [-1], [1, -1], '']],
  [tuple({ whole: wholeNumber }, { flag }), [[1, true]], [[1], [1, 1], [true, true], [1, true, 1]]],
  [
    withOptionalFields(tuple({ whole: wholeNumber }), flag),
    [[1], [1, true]],
    [[], [1, 1], [-1, true], [1, true, true], null],
  ],
  [oneOf(KINDS), [[0, true], [1]], [[0], [2], ['length'], null]],
  [oneOfOrLater(KINDS), [[1], [2, 'new']], [[1, 'wrong'], [2.5], null]],
])('$name takes only what fits it', (shape, taken, rejected) => {
  expect(taken.map((value) => requireShape(shape, value))).toEqual(taken);
  for (const value of rejected) expect(() => requireShape(shape, value), JSON.stringify(value)).toThrow(MalformedBytes);
});

it('a tuple knows the index and the type of each field by its name', () => {
  const entry = tuple({ key: text(8) }, { isLive: flag });
  const value = requireShape(entry, ['cart', true]);
  expect(entry.field).toEqual({ key: 0, isLive: 1 });
  expectTypeOf(entry.field).toEqualTypeOf<{ readonly key: 0; readonly isLive: 1 }>();
  expectTypeOf(value[entry.field.isLive]).toEqualTypeOf<boolean>();
});

it('a tuple rejects a field that has no name of its own', () => {
  expect(() => tuple({ key: wholeNumber }, { key: flag })).toThrow('one name of its own');
  expect(() => tuple({ key: wholeNumber, isLive: flag })).toThrow('one name of its own');
  expect(() => tuple({})).toThrow('one name of its own');
});
