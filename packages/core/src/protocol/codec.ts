// The building blocks from which peer messages are declared. One declaration gives a message its type, its encoder, its
// decoder and its limits.

import { MalformedBytes } from '../base/bytes.ts';
import { type Position, toArray, toObject } from './generated-functions.ts';

/**
 * Converts a value to and from its *wire form*, which consists of arrays, texts, numbers, booleans, bytes and `null`.
 * Both directions check the same limits, and throw `MalformedBytes` with the name of the field that breaks one.
 */
export interface Codec<Value> {
  /** Describes the wire form. A test compares it with `wire-format.txt`. */
  readonly layout: string;
  encode(this: void, value: Value): unknown;
  decode(this: void, wire: unknown): Value;
}

export type ValueOf<Of> = Of extends { decode(wire: never): infer Value } ? Value : never;

export function malformed(expected: string): MalformedBytes {
  return new MalformedBytes(`expected ${expected}`);
}

/** Adds the name of the enclosing field to an error of a codec. */
export function inField(name: string, error: unknown): unknown {
  return error instanceof MalformedBytes ? new MalformedBytes(`${name}: ${error.detail}`) : error;
}

/** A value that is its own wire form. `check` returns its argument, or throws. */
function plain<Value>(layout: string, check: (value: unknown) => unknown): Codec<Value> {
  return { layout, encode: check, decode: check as (wire: unknown) => Value };
}

/** An integer from 0 to 2^53 - 1. */
export const wholeNumber: Codec<number> = plain('whole', (value) => {
  if (Number.isSafeInteger(value) && (value as number) >= 0) return value;
  throw malformed('an integer from 0 to 2^53 - 1');
});

export const flag: Codec<boolean> = plain('flag', (value) => {
  if (typeof value === 'boolean') return value;
  throw malformed('true or false');
});

export const bytes: Codec<Uint8Array> = plain('bytes', (value) => {
  if (value instanceof Uint8Array) return value;
  throw malformed('bytes');
});

/** A wire form that another codec converts. */
export const anything: Codec<unknown> = plain('anything', (value) => value);

/** `lengthMax` counts UTF-16 code units. */
export function text<Value extends string = string>(lengthMax: number): Codec<Value> {
  return plain(`text(${lengthMax})`, (value) => {
    if (typeof value === 'string' && value.length <= lengthMax) return value;
    throw malformed(`a text of at most ${lengthMax} characters`);
  });
}

export function oneOf<const Value extends string | number>(choices: readonly Value[]): Codec<Value> {
  return plain(`<${choices.join(' | ')}>`, (value) => {
    if (choices.includes(value as Value)) return value;
    throw malformed(`one of ${choices.join(', ')}`);
  });
}

export function nullable<Value>(of: Codec<Value>): Codec<Value | null> {
  return {
    layout: `${of.layout}?`,
    encode: (value) => (value === null ? null : of.encode(value)),
    decode: (wire) => (wire === null ? null : of.decode(wire)),
  };
}

/** Like `nullable`, for a value that is `undefined` where its wire form is `null`. */
export function orUndefined<Value>(of: Codec<Value>): Codec<Value | undefined> {
  return {
    layout: `${of.layout}?`,
    encode: (value) => (value === undefined ? null : of.encode(value)),
    decode: (wire) => (wire === null ? undefined : of.decode(wire)),
  };
}

/** A list whose items are their own wire form is checked, and not copied. */
export function list<Value>(of: Codec<Value>, lengthMax: number): Codec<readonly Value[]> {
  const each = (items: unknown, convertItem: (item: never) => unknown): readonly unknown[] => {
    if (!Array.isArray(items) || items.length > lengthMax) throw malformed(`a list of at most ${lengthMax} items`);
    let converted = items;
    for (let at = 0; at < items.length; at++) {
      const item = convertItem(items[at] as never);
      if (item === items[at]) continue;
      if (converted === items) converted = items.slice();
      converted[at] = item;
    }
    return converted;
  };
  return {
    layout: `[${of.layout}; ${lengthMax}]`,
    encode: (items) => each(items, of.encode),
    decode: (wire) => each(wire, of.decode) as readonly Value[],
  };
}

/** A key with its value, in the form of a map's entry. */
export function entry<Key, Value>(key: Codec<Key>, value: Codec<Value>): Codec<readonly [Key, Value]> {
  const both = (pair: unknown, convertKey: (key: never) => unknown, convertValue: (value: never) => unknown) => {
    if (!Array.isArray(pair) || pair.length !== 2) throw malformed('a key and a value');
    const first = convertKey(pair[0] as never);
    const second = convertValue(pair[1] as never);
    return first === pair[0] && second === pair[1] ? pair : [first, second];
  };
  return {
    layout: `(${key.layout}, ${value.layout})`,
    encode: (pair) => both(pair, key.encode, value.encode),
    decode: (wire) => both(wire, key.decode, value.decode) as [Key, Value],
  };
}

export interface Conversion<Value, Sent> {
  readonly toWire: (value: Value) => Sent;
  /** Throws `MalformedBytes` if the parts of `sent` do not fit together. */
  readonly fromWire: (sent: Sent) => Value;
}

/** For a type that has another structure than its wire form. */
export function converted<Value, Sent>(of: Codec<Sent>, { toWire, fromWire }: Conversion<Value, Sent>): Codec<Value> {
  return {
    layout: of.layout,
    encode: (value) => of.encode(toWire(value)),
    decode: (wire) => fromWire(of.decode(wire)),
  };
}

/** Like `list`, but the sender leaves out the items beyond the limit. Only for a report that is of use in part. */
export function clampedList<Value>(of: Codec<Value>, lengthMax: number): Codec<readonly Value[]> {
  const whole = list(of, lengthMax);
  return { ...whole, encode: (items) => whole.encode(items.length > lengthMax ? items.slice(0, lengthMax) : items) };
}

/** Like `text`, but the sender cuts off what is beyond the limit. Only for a text that is merely shown to people. */
export function clampedText(lengthMax: number): Codec<string> {
  const whole = text(lengthMax);
  return { ...whole, encode: (value) => whole.encode(value.slice(0, lengthMax)) };
}

/** A field of a struct. */
export interface Field<Value> extends Codec<Value> {
  /** The wire form may end before this field. */
  readonly isOptional?: true;
  /** The field exists only in the wire form. */
  readonly isHidden?: true;
}

/**
 * A field that may be missing from the end of a struct. If it is unset while a later field is set, `filler` is sent in
 * its place.
 */
export function optional<Value>(of: Codec<Value>, filler?: Value): Field<Value | undefined> {
  return {
    layout: `${of.layout}...`,
    isOptional: true,
    encode: (value) => of.encode((value === undefined ? filler : value) as Value),
    decode: of.decode,
  };
}

/** A field that always has this wire form. */
export function constant(sent: number | boolean): Field<undefined> {
  const decode = (wire: unknown): undefined => {
    if (wire !== sent) throw malformed(String(sent));
  };
  return { layout: String(sent), isHidden: true, encode: () => sent, decode };
}

/** A position that the wire format requires, and that no node reads. */
export function unused(sent: unknown): Field<undefined> {
  return { layout: `unused ${JSON.stringify(sent)}`, isHidden: true, encode: () => sent, decode: () => undefined };
}

export type Fields = Readonly<Record<string, Field<unknown>>>;

type Presence<Value> = [Value] extends [undefined] ? 'hidden' : undefined extends Value ? 'optional' : 'required';

/** The type of a struct. A field whose value may be `undefined` can be left out. */
export type StructOf<Of extends Fields> = {
  readonly [Name in keyof Of as Presence<ValueOf<Of[Name]>> extends 'required' ? Name : never]: ValueOf<Of[Name]>;
} & {
  readonly [Name in keyof Of as Presence<ValueOf<Of[Name]>> extends 'optional' ? Name : never]?: ValueOf<Of[Name]>;
};

/**
 * An object with named fields. Its wire form is an array of their values, in the order of their declaration.
 * `laterNames` are further fields that the caller sets in a decoded object.
 */
export function struct<Of extends Fields>(declared: Of, laterNames: readonly string[] = []): Codec<StructOf<Of>> {
  const entries = Object.entries(declared);
  const lengthMin = entries.findLastIndex(([, { isOptional }]) => !isOptional) + 1;
  const expected = lengthMin === entries.length ? `${lengthMin} fields` : `${lengthMin} to ${entries.length} fields`;
  const positions = (direction: 'encode' | 'decode'): Position[] =>
    entries.map(([name, field]) => ({ name: field.isHidden ? undefined : name, convert: field[direction] }));
  const onError = (at: number, error: unknown): unknown => inField(Object.keys(declared)[at] as string, error);
  const encode = toArray(positions('encode'), lengthMin, onError);
  const decode = toObject(positions('decode'), lengthMin, laterNames, onError);
  return {
    layout: `(${entries.map(([name, { layout }]) => `${name}: ${layout}`).join(', ')})`,
    encode(value) {
      if (typeof value !== 'object' || value === null) throw malformed(expected);
      return encode(value as never);
    },
    decode(wire) {
      if (!Array.isArray(wire) || wire.length < lengthMin || wire.length > entries.length) throw malformed(expected);
      return decode(wire as never) as StructOf<Of>;
    },
  };
}
