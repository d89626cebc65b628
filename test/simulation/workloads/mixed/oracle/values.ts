import { COLLECTION_MEDIA, JSON_MEDIA } from '@meridian/core/base/media-types';
import type { ObjectType } from '@meridian/core/record/values/object-types';

/** The clients write no arrays. */
export type Json = string | number | boolean | null | Fields;
export interface Fields {
  readonly [name: string]: Json;
}
export type Path = readonly string[];

/** Whatever has no fields is a text here, numbers too. */
export type Value =
  { readonly type: 'text'; readonly text: string } | { readonly type: ObjectType; readonly fields: Fields };

/** One value that a key shows. Times are milliseconds since 1970, and `NEVER` for a value without an end. */
export interface Shown {
  readonly value: Value;
  readonly endMs: number;
  /** The paths of the fields with conflicts, joined by dots. */
  readonly conflicts?: readonly string[] | undefined;
  /** The bytes that the product has shown for it, if they are known. The oracle cannot tell the order of an object's members. */
  readonly spelling?: string | undefined;
}

export const NEVER = Number.POSITIVE_INFINITY;

const MEDIA = { text: 'text/plain;charset=utf-8', json: JSON_MEDIA, ...COLLECTION_MEDIA } as const;
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?$/;

export function isObject(json: Json | undefined): json is Fields {
  return typeof json === 'object' && json !== null;
}

/** The same text for equal JSON, in whatever order its members are. */
export function canonical(json: Json | undefined): string {
  if (!isObject(json)) return JSON.stringify(json) ?? 'nothing';
  const members = Object.keys(json).sort();
  return `{${members.map((name) => `"${name}":${canonical(json[name])}`).join(',')}}`;
}

export function isSame(one: Json | undefined, other: Json | undefined): boolean {
  return one === other || (isObject(one) && isObject(other) && canonical(one) === canonical(other));
}

export function fieldAt(json: Json | undefined, path: Path): Json | undefined {
  return path.reduce<Json | undefined>((inner, name) => (isObject(inner) ? inner[name] : undefined), json);
}

export function fieldOf(value: Value, path: Path): Json | undefined {
  return 'fields' in value ? fieldAt(value.fields, path) : undefined;
}

/** A copy with another value in one field, or without that field. Parents are made as needed. */
export function withField(json: Json | undefined, [name = '', ...rest]: Path, to: Json | undefined): Fields {
  const { [name]: inner, ...others } = isObject(json) ? json : {};
  const field = rest.length > 0 ? withField(inner, rest, to) : to;
  return field === undefined ? others : { ...others, [name]: field };
}

export function isWithin(path: Path, parent: Path): boolean {
  return parent.every((name, at) => path[at] === name);
}

export function text(of: string | number): Value {
  return { type: 'text', text: String(of) };
}

export function numberIn(value: Value): number | undefined {
  return value.type === 'text' && NUMBER.test(value.text) ? Number(value.text) : undefined;
}

/** A field plus a count, or `undefined` if the field is no number. A hash holds its numbers as strings. */
export function counted(type: ObjectType, field: Json | undefined, by: number): Json | undefined {
  if (type === 'json') return field === undefined || typeof field === 'number' ? (field ?? 0) + by : undefined;
  const isNumber = field === undefined || (typeof field === 'string' && NUMBER.test(field));
  return type === 'hash' && isNumber ? String(Number(field ?? 0) + by) : undefined;
}

/** A hash or set without entries is absent. */
export function isAbsent(value: Value): boolean {
  return (value.type === 'hash' || value.type === 'set') && Object.keys(value.fields).length === 0;
}

export function withoutEmptyObjects(value: Value): Value {
  const isFilled = ([, json]: readonly [string, Json]) => !isObject(json) || Object.keys(json).length > 0;
  return 'fields' in value
    ? { ...value, fields: Object.fromEntries(Object.entries(value.fields).filter(isFilled)) }
    : value;
}

export function describe(value: Value): string {
  return value.type === 'text' ? JSON.stringify(value.text) : `${value.type}${canonical(value.fields)}`;
}

export function bytesOf(json: Json): Uint8Array {
  return Buffer.from(JSON.stringify(json));
}

export function toBody(value: Value): { readonly body: Uint8Array; readonly contentType: string } {
  return {
    body: value.type === 'text' ? Buffer.from(value.text) : bytesOf(value.fields),
    contentType: MEDIA[value.type],
  };
}

export function fromBody({ body, contentType }: { readonly body: Uint8Array; readonly contentType: string }): Value {
  const spelling = Buffer.from(body).toString();
  const type = (['json', 'hash', 'set'] as const).find((one) => MEDIA[one] === contentType);
  return type && spelling.startsWith('{') ? { type, fields: JSON.parse(spelling) } : text(spelling);
}
