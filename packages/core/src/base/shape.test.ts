import { expect, it } from 'vitest';
import { MalformedBytes } from './bytes.ts';
import {
  bytes,
  ensure,
  extended,
  flag,
  list,
  nullable,
  oneOf,
  oneOfOrLater,
  only,
  type Shape,
  text,
  tuple,
  whole,
} from './shape.ts';

const KINDS = [tuple(only(0), flag), tuple(only(1))] as const;

it.each<[Shape<unknown>, taken: unknown[], refused: unknown[]]>([
  [whole, [0, 2 ** 53 - 1], [-1, 0.5, 2 ** 53, '1']],
  [bytes, [new Uint8Array()], [[], '']],
  [text(2), ['', 'ab'], ['abc', ['a']]],
  [only(1), [1], ['1', 2]],
  [nullable(flag), [null, false], [undefined, 0]],
  [list(whole, 2), [[], [1, 2]], [[1, 2, 3], [-1], [1, -1], '']],
  [tuple(whole, flag), [[1, true]], [[1], [1, 1], [true, true], [1, true, 1]]],
  [extended(tuple(whole), flag), [[1], [1, true]], [[], [1, 1], [-1, true], [1, true, true], null]],
  [oneOf(KINDS), [[0, true], [1]], [[0], [2], ['length'], null]],
  [oneOfOrLater(KINDS), [[1], [2, 'new']], [[1, 'wrong'], [2.5], null]],
])('$name takes only what fits it', (shape, taken, refused) => {
  expect(taken.map((value) => ensure(shape, value))).toEqual(taken);
  for (const value of refused) expect(() => ensure(shape, value), JSON.stringify(value)).toThrow(MalformedBytes);
});
