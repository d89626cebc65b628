import { describe, expect, expectTypeOf, it } from 'vitest';
import { MalformedBytes } from '../base/bytes.ts';
import {
  bytes,
  type Codec,
  clampedList,
  clampedText,
  constant,
  converted,
  entry,
  flag,
  list,
  nullable,
  oneOf,
  optional,
  orUndefined,
  struct,
  text,
  unused,
  type ValueOf,
  wholeNumber,
} from './codec.ts';

it.each<[Codec<unknown>, taken: unknown[], rejected: unknown[]]>([
  [wholeNumber, [0, 2 ** 53 - 1], [-1, 0.5, 2 ** 53, Number.NaN, '1', 1n, undefined]],
  [flag, [true, false], [0, null]],
  [bytes, [new Uint8Array()], [[], '']],
  [text(2), ['', 'ab'], ['abc', ['a']]],
  [oneOf(['a', 1]), ['a', 1], ['b', '1', undefined]],
  [nullable(flag), [null, false], [undefined, 0]],
  [list(wholeNumber, 2), [[], [1, 2]], [[1, 2, 3], [-1], [1, -1], '', new Array(1)]],
  [entry(text(1), flag), [['a', true]], [['a'], ['ab', true], ['a', 1], ['a', true, true], null]],
])('$layout has the same limits in both directions, and copies nothing', (codec, taken, rejected) => {
  for (const direction of [codec.encode, codec.decode]) {
    for (const value of taken) expect(direction(value)).toBe(value);
    for (const value of rejected) expect(() => direction(value), String(value)).toThrow(MalformedBytes);
  }
});

describe('a struct', () => {
  const row = struct({
    kind: constant(7),
    key: text(4),
    spare: unused([]),
    owner: orUndefined(text(4)),
    tags: optional(list(struct({ name: text(1) }), 2), []),
    isLive: optional(flag),
  });

  it('has the type of its visible fields', () => {
    expectTypeOf<keyof ValueOf<typeof row>>().toEqualTypeOf<'key' | 'owner' | 'tags' | 'isLive'>();
    expectTypeOf<ValueOf<typeof row>['key']>().toEqualTypeOf<string>();
    expectTypeOf<ValueOf<typeof row>['isLive']>().toEqualTypeOf<boolean | undefined>();
  });

  it.each([
    [{ key: 'cart' }, [7, 'cart', [], null]],
    [{ key: 'cart', owner: 'ann', tags: [{ name: 'a' }] }, [7, 'cart', [], 'ann', [['a']]]],
    [{ key: 'cart', tags: [], isLive: false }, [7, 'cart', [], null, [], false]],
  ])('sends %j as an array', (value, wire) => {
    expect(row.encode(value)).toEqual(wire);
    expect(row.decode(wire)).toEqual(value);
  });

  it('fills an unset optional field that a set one follows', () => {
    expect(row.encode({ key: '', isLive: true })).toEqual([7, '', [], null, [], true]);
  });

  it.each([
    [[7, 'cart', []]],
    [[8, 'cart', [], null]],
    [[7, 'cart', [], null, [], true, true]],
    [{ length: 4 }],
    [null],
  ])('rejects %j', (wire) => expect(() => row.decode(wire)).toThrow(MalformedBytes));

  it('names the malformed field, and not its value', () => {
    const detail = 'tags: name: expected a text of at most 1 characters';
    expect(() => row.decode([7, '', [], null, [['secret']]])).toThrow(expect.objectContaining({ detail }));
    expect(() => row.encode({ key: '', tags: [{ name: 'secret' }] })).toThrow(expect.objectContaining({ detail }));
  });
});

it('does not change the list that it converts', () => {
  const numbers = list(converted(text(4), { toWire: (number: number) => String(number), fromWire: Number }), 2);
  expect(numbers.encode(Object.freeze([1, 2]))).toEqual(['1', '2']);
  expect(numbers.decode(Object.freeze(['1', '2']))).toEqual([1, 2]);
});

it('clamps a report at the sender, and not at the receiver', () => {
  const report = clampedList(clampedText(2), 2);
  expect(report.encode(['abc', 'd', 'e'])).toEqual(['ab', 'd']);
  for (const wire of [['abc'], ['a', 'b', 'c']]) expect(() => report.decode(wire)).toThrow(MalformedBytes);
});
