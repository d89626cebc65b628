// Combinators that build validators (*shapes*) for the messages between nodes, and infer the messages' types.

import { MalformedBytes } from './bytes.ts';

/**
 * A validator for a message or one of its fields. `name` describes the shape: a test hashes all names
 * to detect changes to the wire format.
 */
export interface Shape<Value> {
  readonly name: string;
  readonly check: (value: unknown) => value is Value;
}

export type ValueOf<AnyShape> = AnyShape extends Shape<infer Value> ? Value : never;

function shape<Value>(name: string, check: (value: unknown) => boolean): Shape<Value> {
  return { name, check: check as (value: unknown) => value is Value };
}

/** An integer from 0 to 2^53 - 1. */
export const wholeNumber = shape<number>('whole', (value) => Number.isSafeInteger(value) && (value as number) >= 0);
export const flag = shape<boolean>('flag', (value) => typeof value === 'boolean');
export const bytes = shape<Uint8Array>('bytes', (value) => value instanceof Uint8Array);

/** Accepts any value, without a check. */
export const anything: Shape<unknown> = { name: 'anything', check: (_value): _value is unknown => true };

export function text<Value extends string = string>(lengthMax: number): Shape<Value> {
  return shape(`text(${lengthMax})`, (value) => typeof value === 'string' && value.length <= lengthMax);
}

export function nullable<Value>(of: Shape<Value>): Shape<Value | null> {
  return shape(`${of.name}?`, (value) => value === null || of.check(value));
}

export function list<Value>(of: Shape<Value>, lengthMax: number): Shape<readonly Value[]> {
  return shape(`[${of.name}; ${lengthMax}]`, (value) => {
    if (!Array.isArray(value) || value.length > lengthMax) return false;
    for (let at = 0; at < value.length; at++) if (!of.check(value[at])) return false;
    return true;
  });
}

/** One field of a tuple: its name, and its shape. */
type Field = Readonly<Record<string, Shape<unknown>>>;

type TupleOf<Fields extends readonly Field[]> = {
  readonly [At in keyof Fields]: ValueOf<Fields[At][keyof Fields[At]]>;
};

type IndexesOf<Fields extends readonly Field[]> = {
  readonly [At in keyof Fields & `${number}` as keyof Fields[At]]: At extends `${infer Index extends number}`
    ? Index
    : never;
};

export interface TupleShape<Value, Indexes = unknown> extends Shape<Value> {
  readonly length: number;
  /** The index of each field, by its name. `value[shape.field.key]` has the type of that field. */
  readonly field: Indexes;
}

/**
 * An array with fixed fields, such as `tuple({ key: text(64) }, { isLive: flag })`. The names are not sent. Each field
 * is a separate object, because the compiler does not track the order of an object's members.
 */
export function tuple<const Fields extends readonly Field[]>(
  ...namedFields: Fields
): TupleShape<TupleOf<Fields>, IndexesOf<Fields>> {
  const fields = namedFields.flatMap((one) => Object.values(one));
  const field = Object.fromEntries(namedFields.map((one, at) => [Object.keys(one)[0], at]));
  if (fields.length !== namedFields.length || Object.keys(field).length !== namedFields.length)
    throw new TypeError(
      'Internal error: in the schema of a peer message, each tuple field needs one name of its own. Please report this bug.',
    );
  const { name, check } = shape<TupleOf<Fields>>(`(${fields.map((one) => one.name).join(', ')})`, (value) => {
    if (!Array.isArray(value) || value.length !== fields.length) return false;
    for (let at = 0; at < fields.length; at++) if (!(fields[at] as Shape<unknown>).check(value[at])) return false;
    return true;
  });
  return { name, check, length: fields.length, field };
}

/** A tuple with optional trailing fields. With `optionalFields` A and B, it may be followed by nothing, A, or A, B. */
export function withOptionalFields<Value>(
  of: TupleShape<Value>,
  ...optionalFields: readonly Shape<unknown>[]
): Shape<Value> {
  return shape([of, ...optionalFields].map(({ name }) => name).join(' + '), (value) => {
    if (of.check(value)) return true;
    if (!Array.isArray(value) || value.length <= of.length) return false;
    return (
      value.slice(of.length).every((field, at) => optionalFields[at]?.check(field)) &&
      of.check(value.slice(0, of.length))
    );
  });
}

/** Accepts exactly the value `wanted`. */
export function exactValue<const Value extends number | string>(wanted: Value): Shape<Value> {
  return shape(String(wanted), (value) => value === wanted);
}

type Kinds = readonly Shape<readonly [number, ...unknown[]]>[];

/** Accepts any of several kinds of tuple. The first field of a tuple must be the index of its shape in `choices`. */
export function oneOf<const Choices extends Kinds>(choices: Choices): Shape<ValueOf<Choices[number]>> {
  return shape(choices.map((choice) => choice.name).join(' | '), (value) => {
    if (!Array.isArray(value)) return false;
    const kind: unknown = value[0];
    // An array also has members such as `length` and `map`, so only numbers are looked up.
    return typeof kind === 'number' && (choices[kind]?.check(value) ?? false);
  });
}

/** Like `oneOf`, but also accepts arrays whose kind is beyond `choices`, because later versions of the program may send new kinds. */
export function oneOfOrLater<const Choices extends Kinds>(choices: Choices): Shape<ValueOf<Choices[number]>> {
  const known = oneOf(choices);
  return shape(`${known.name} | later`, (value) => {
    if (known.check(value)) return true;
    return Array.isArray(value) && wholeNumber.check(value[0]) && value[0] >= choices.length;
  });
}

/** Returns `value` with the type of the shape. Throws `MalformedBytes` if it does not match. */
export function requireShape<Value>(of: Shape<Value>, value: unknown): Value {
  if (!of.check(value)) throw new MalformedBytes('a message does not match the schema of the peer protocol');
  return value;
}
