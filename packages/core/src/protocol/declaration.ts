// How a message or a call is declared: its number, its fixed fields and its extra fields.

import { MalformedBytes } from '../base/bytes.ts';
import {
  type Codec,
  type Conversion,
  constant,
  converted,
  type Field,
  type Fields,
  flag,
  inField,
  malformed,
  type StructOf,
  struct,
  wholeNumber,
} from './codec.ts';
import { fieldReader } from './generated-functions.ts';

/**
 * An *extra field* is optional, and travels as a pair of a tag and a value at the end of its message. A receiver ignores
 * a tag that it does not know, so a field that must not be ignored may be sent only after `meridian upgrade finish`.
 * A new field takes a tag above all those in `wire-format.txt`, because the previous release may still read the others.
 */
interface Extra<Value> extends Field<Value | undefined> {
  readonly tag: number;
  /** Whether a value means the same as no field, and is therefore not sent. */
  isImplied?(this: void, value: Value): boolean;
  /** The field is always present, and tells its call from the others with the same number. */
  readonly isMarker?: true;
}

export function extra<Value>(tag: number, of: Codec<Value>, isImplied?: (value: Value) => boolean): Extra<Value> {
  return { ...of, tag, ...(isImplied && { isImplied }) };
}

/** An extra field that is sent only if it is `true`. */
export function extraFlag(tag: number): Extra<boolean> {
  return extra(tag, flag, (isSet) => !isSet);
}

/** An extra field that is sent only if it is not 0. */
export function extraNumber(tag: number): Extra<number> {
  return extra(tag, wholeNumber, (number) => number === 0);
}

/** An extra field that is sent only if it is not empty. */
export function extraList<Item>(tag: number, of: Codec<readonly Item[]>): Extra<readonly Item[]> {
  return extra(tag, of, (items) => items.length === 0);
}

/** The extra field by which a call differs from the others with its number. */
export function marker<Value>(tag: number, of: Field<Value>): Field<Value> {
  return Object.assign({ tag, isMarker: true }, of);
}

export const EXTRAS_MAX = 32;

export type WireExtras = readonly (readonly [tag: number, value: unknown])[];

/** The wire form of a declaration: its number followed by its fixed fields, and its extra fields. */
export type WireParts = readonly [fixed: readonly unknown[], extras: WireExtras];

/** If this is given, a malformed extra field is reported to it and left out. Otherwise it fails its whole message. */
export type OnSkipped = (problem: MalformedBytes) => void;

export interface Declaration<Value> extends Codec<Value> {
  readonly number: number;
  /** The length of the fixed part, with the number. */
  readonly length: number;
  readonly marker: Pick<Extra<unknown>, 'tag' | 'layout' | 'decode'> | undefined;
  encode(this: void, value: Value, onSkipped?: OnSkipped): WireParts;
  decode(this: void, parts: unknown, onSkipped?: OnSkipped): Value;
}

/** Checks that `wire` is a list of extra fields, whatever their values are. */
function checkExtras(wire: unknown): WireExtras {
  if (!Array.isArray(wire) || wire.length > EXTRAS_MAX) throw malformed(`at most ${EXTRAS_MAX} extra fields`);
  for (const pair of wire)
    if (!Array.isArray(pair) || pair.length !== 2 || !Number.isSafeInteger(pair[0]) || pair[0] < 0)
      throw malformed('extra fields that consist of a tag and a value');
  return wire;
}

function skipOrThrow(error: unknown, onSkipped: OnSkipped | undefined): void {
  if (!onSkipped || !(error instanceof MalformedBytes)) throw error;
  onSkipped(error);
}

/** The fixed fields are sent in the order of their declaration. */
export function message<Of extends Fields>(number: number, declared: Of): Declaration<StructOf<Of>> {
  const entries = Object.entries(declared);
  const fixedFields = entries.filter(([, field]) => !('tag' in field));
  const extras = entries.flatMap(([name, field]) => {
    if (!('tag' in field)) return [];
    const { tag, layout, encode, decode, isImplied, isHidden, isMarker } = field as Extra<unknown>;
    return [{ name, tag, layout, encode, decode, isImplied, isHidden, isMarker }];
  });
  const laterNames = ['kind', ...extras.filter(({ isHidden }) => !isHidden).map(({ name }) => name)];
  const fixed: Codec<Record<string, unknown>> = struct(
    { kind: constant(number), ...Object.fromEntries(fixedFields) },
    laterNames,
  );
  const readExtras = fieldReader(extras.map(({ name }) => name));
  const byTag = new Map(extras.map((field) => [field.tag, field]));
  if (byTag.size < extras.length) throw new TypeError(`Two extra fields of the peer message ${number} share a tag.`);
  return {
    number,
    length: fixedFields.length + 1,
    marker: extras.find(({ isMarker }) => isMarker),
    layout: [fixed.layout, ...extras.map(({ tag, name, layout }) => `#${tag} ${name}: ${layout}`)].join('\n  '),
    encode(value: Record<string, unknown>, onSkipped) {
      const pairs: [number, unknown][] = [];
      const parts = [fixed.encode(value) as unknown[], pairs] as const;
      const values = readExtras(value as never);
      for (let at = 0; at < values.length; at++) {
        const field = extras[at] as (typeof extras)[number];
        const fieldValue = values[at];
        if (!field.isMarker && (fieldValue === undefined || field.isImplied?.(fieldValue))) continue;
        try {
          if (pairs.length === EXTRAS_MAX) throw malformed(`at most ${EXTRAS_MAX} extra fields`);
          pairs.push([field.tag, field.encode(fieldValue)]);
        } catch (error) {
          skipOrThrow(inField(field.name, error), onSkipped);
        }
      }
      return parts;
    },
    decode(parts, onSkipped) {
      if (!Array.isArray(parts) || parts.length !== 2) throw malformed('fixed and extra fields');
      const value = fixed.decode(parts[0]);
      for (const pair of checkExtras(parts[1])) {
        const field = byTag.get(pair[0]);
        if (!field) continue;
        try {
          const decoded = field.decode(pair[1]);
          if (!field.isHidden) value[field.name] = decoded;
        } catch (error) {
          skipOrThrow(inField(field.name, error), onSkipped);
        }
      }
      return value as StructOf<Of>;
    },
  };
}

/** For a message or call in which one value is spread over several fields. */
export function convertedMessage<Value, Sent>(
  of: Declaration<Sent>,
  conversion: Conversion<Value, Sent>,
): Declaration<Value> {
  return { ...of, ...converted(of, conversion) } as Declaration<Value>;
}

/** A remote call: what a request carries, and what its response returns. */
export interface CallDeclaration<Value, Result> {
  readonly call: Declaration<Value>;
  readonly result: Codec<Result>;
}

export function call<Of extends Fields, Result>(
  number: number,
  fields: Of,
  result: Codec<Result>,
): CallDeclaration<StructOf<Of>, Result> {
  return { call: message(number, fields), result };
}
