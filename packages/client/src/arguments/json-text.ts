// Builds, validates and concatenates all JSON text that the client sends. Doing that only here
// prevents JSON injection: no input can end its own value and start another.

import { MeridianRequestError } from '../api/errors.ts';
import { type Digits, ExactNumber } from '../json/exact-json.ts';
import { TextDecoder } from '../runtime/platform.ts';
import { warnOnce } from './given-options.ts';
import { ownTextOf, tagOf } from './validators.ts';
import { replaceLoneSurrogates } from './well-formed.ts';

declare const IS_JSON: unique symbol;
/** The text of exactly one JSON value. */
export type Json = string & { readonly [IS_JSON]: true };
export type JsonMembers = Readonly<Record<string, Json | undefined>>;

/** Deeper values are left to `JSON.stringify`, which detects cycles. */
const DEPTH_MAX = 500;
/** Boxed primitives, which JSON serializes as the value that they wrap. */
const BOXED_PRIMITIVE_TAGS: ReadonlySet<string> = new Set(['Number', 'String', 'Boolean', 'BigInt']);

/** Omits members that are `undefined`. */
export function jsonObject(members: JsonMembers): Json {
  let text = '';
  for (const name of Object.keys(members))
    if (members[name] !== undefined) text += `${text && ','}${JSON.stringify(name)}:${members[name]}`;
  return `{${text}}` as Json;
}

/** Combines the members of two non-empty objects that have no member names in common. */
export function jsonJoined(one: Json, other: Json): Json {
  return `${one.slice(0, -1)},${other.slice(1)}` as Json;
}

export function jsonString(text: string): Json {
  return JSON.stringify(text) as Json;
}

export function jsonArray(items: readonly Json[]): Json {
  return `[${items.join(',')}]` as Json;
}

/**
 * Validates JSON text supplied by the application, and returns it unchanged. Plain JavaScript may pass the bytes of a file, or a number.
 * @param isOperation whether the text is a batch or transaction operation, whose `key` must be valid Unicode. Anywhere
 * else in a text, a lone surrogate is replaced with U+FFFD.
 * @throws MeridianRequestError INVALID_BODY unless the text is exactly one JSON value
 */
export function checkedJson(name: string, given: unknown, isOperation = false): Json {
  try {
    const text = argumentAsString(given) ?? '';
    const { key } = Object(JSON.parse(text));
    if (text.isWellFormed()) return text as Json;
    if (!isOperation || String(key).isWellFormed()) return replaceLoneSurrogates(text) as Json;
  } catch {
    // The parser's error is dropped, because it would quote the text.
  }
  throw invalid(name, `\`${name}\` must be the text of exactly one JSON value, in valid Unicode.`);
}

/** The text of a primitive, of UTF-8 bytes, or of an object with a custom `toString`. Otherwise `undefined`. */
function argumentAsString(given: unknown): string | undefined {
  if (typeof given !== 'object' || given === null || given instanceof String) return String(given);
  return given instanceof Uint8Array ? new TextDecoder('utf-8', { fatal: true }).decode(given) : ownTextOf(given);
}

/**
 * Serializes a value to JSON. A `bigint` is written at full precision, and so is an `ExactNumber`: a number from the
 * parser `parseExact`, which keeps its source text. As in `JSON.stringify`, object members that are `undefined` or
 * functions are omitted. Warns once per kind of value that is read back as something else, such as a `Date`.
 * @param digits for a value that was read and is now written back: the original text of the integers that JavaScript
 * rounded. For example, 9007199254740993 is read as 9007199254740992, and is written with its original digits again.
 * @param isStored whether the value is stored and later read back, unlike an increment amount. Only then does a
 * `bigint` cause a warning.
 * @throws MeridianRequestError INVALID_BODY for what JSON cannot represent, and `JSON.stringify` would
 * silently replace: `undefined`, `NaN`, a promise, a map, a set, bytes nested in a value
 */
export function jsonText(value: unknown, digits?: Digits, isStored = false, name = 'value'): Json {
  return serialize(value, { name, digits, isStored, isArgument: false, isPlain: true });
}

/** Like `jsonText`, for data that is never read back, such as settings. Rejects a member that would be omitted. */
export function argumentText(name: string, value: unknown): Json {
  return serialize(value, { name, digits: undefined, isStored: false, isArgument: true, isPlain: true });
}

/** The `argumentText` of each member that is not `undefined`. */
export function argumentTexts(members: object): JsonMembers {
  const given = Object.entries(members).filter(([, value]) => value !== undefined);
  return Object.fromEntries(given.map(([name, value]) => [name, argumentText(name, value)]));
}

interface SerializeState {
  /** The name of the argument being serialized. */
  readonly name: string;
  /** As in `jsonText`. A number maps to `undefined` if several different integers were rounded to it. */
  readonly digits: Digits | undefined;
  /** Whether the value is stored, and later read back. */
  readonly isStored: boolean;
  /** Whether this is an argument such as settings, in which a function or symbol is an error instead of a warning. */
  readonly isArgument: boolean;
  /** Stays true as long as plain `JSON.stringify` serializes the value exactly, and nothing is left to check. */
  isPlain: boolean;
}

function serialize(value: unknown, state: SerializeState): Json {
  if (!isPlainJson(value, 0)) check(value, '', 0, state);
  const text = state.isPlain ? JSON.stringify(value) : stringifyExact(value, state);
  return (text ?? reject(state, '', 'undefined')) as Json;
}

/** Whether `check` would find nothing. This is faster, because it builds no paths for messages. */
function isPlainJson(value: unknown, depth: number): boolean {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true;
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER;
  if (typeof value !== 'object' || depth > DEPTH_MAX) return false;
  const members = value as Readonly<Record<PropertyKey, unknown>>;
  if (members.toJSON !== undefined || members.then !== undefined || members[Symbol.toStringTag] !== undefined)
    return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype === Array.prototype && Array.isArray(value)) {
    for (const item of value) if (!isPlainJson(item, depth + 1)) return false;
    return true;
  }
  if (prototype !== Object.prototype || members.constructor !== Object) return false;
  for (const name in members) {
    const member = members[name];
    if (member !== undefined && !isPlainJson(member, depth + 1)) return false;
  }
  return true;
}

function check(value: unknown, path: string, depth: number, state: SerializeState): void {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return;
  if (typeof value === 'number') checkNumber(value, path, state);
  else if (typeof value === 'bigint' || value instanceof BigInt || value instanceof ExactNumber) {
    if (typeof value === 'bigint' && state.isStored) warn(state, path, BIGINT_WARNING);
    state.isPlain = false;
  } else if (typeof value !== 'object') reject(state, path, value === undefined ? 'undefined' : `a ${typeof value}`);
  else if (depth > DEPTH_MAX) checkDeep(value, path, state);
  else checkObject(value, path, depth, state);
}

function checkNumber(value: number, path: string, state: SerializeState): void {
  if (!Number.isFinite(value)) reject(state, path, String(value));
  if (Math.abs(value) <= Number.MAX_SAFE_INTEGER || !state.digits?.has(value)) return;
  if (state.digits.get(value) === undefined)
    reject(
      state,
      path,
      `${value}, which is ambiguous: several integers in the stored value were rounded to this number when read`,
      ROUNDING_ADVICE,
    );
  state.isPlain = false;
}

/**
 * Checks a deeply nested value with `JSON.stringify`, because the value may be circular, which `check` cannot detect.
 */
function checkDeep(value: object, path: string, state: SerializeState): void {
  state.isPlain = false;
  try {
    stringifyExact(value, state);
  } catch (error) {
    if (error instanceof MeridianRequestError) throw error;
    reject(state, path.replace(/[.[].*/s, ''), 'circular, or nested too deeply');
  }
}

function checkObject(value: object, path: string, depth: number, state: SerializeState): void {
  const droppedContent = describeDroppedContent(value);
  if (droppedContent !== undefined) reject(state, path, droppedContent);
  const hasToJson = typeof (value as { toJSON?: unknown }).toJSON === 'function';
  const change = state.isArgument && hasToJson ? undefined : describeAlteration(value);
  if (change !== undefined) warn(state, path, change);
  if (hasToJson) {
    state.isPlain &&= value instanceof Date;
    return;
  }
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) check(value[at], `${path}[${at}]`, depth + 1, state);
    return;
  }
  for (const name of Object.keys(value)) {
    const member = (value as Record<string, unknown>)[name];
    if (member === undefined) continue;
    const memberPath = path === '' ? name : `${path}.${name}`;
    if (!state.isArgument && (typeof member === 'function' || typeof member === 'symbol'))
      warn(state, memberPath, `a ${typeof member}, which is left out, because JSON cannot represent it.`);
    else check(member, memberPath, depth + 1, state);
  }
}

/** Describes an object whose content `JSON.stringify` would drop. `undefined` for any other object. */
function describeDroppedContent(value: object): string | undefined {
  if (typeof (value as { then?: unknown }).then === 'function') return 'a promise: use `await` before it';
  const kind = tagOf(value);
  if (kind === 'Object' || kind === 'Array') return undefined;
  if (kind === 'Date') return Number.isNaN((value as Date).getTime()) ? 'an invalid date' : undefined;
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') return undefined;
  if (kind === 'Number' && !Number.isFinite(Number(value))) return String(Number(value));
  if (BOXED_PRIMITIVE_TAGS.has(kind)) return undefined;
  const isContentDropped = kind === 'Error' || ArrayBuffer.isView(value) || Object.keys(value).length === 0;
  return isContentDropped ? `an object of type ${kind}` : undefined;
}

/**
 * Describes how JSON alters a serializable object, if the caller may not expect that. An application's
 * own `toJSON` is taken as intentional.
 */
function describeAlteration(value: object): string | undefined {
  const prototype: unknown = Object.getPrototypeOf(value);
  // Not a comparison with `Object.prototype`, because sandboxes have their own.
  if (Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null) return undefined;
  if (ArrayBuffer.isView(value))
    return "a Buffer, which is read back as an object with a list of numbers. Store `toString('base64')` of it, or give the bytes a key of their own.";
  const kind = tagOf(value);
  if (kind === 'Date') return 'a Date, which is read back as a string. If you mean that, store `toISOString()` of it.';
  if (kind === 'URL' || kind.startsWith('Temporal.'))
    return `a ${kind}, which is read back as a string. If you mean that, store \`toString()\` of it.`;
  if (BOXED_PRIMITIVE_TAGS.has(kind) || typeof (value as { toJSON?: unknown }).toJSON === 'function') return undefined;
  if (kind === 'Object' && Object.keys(value).length > 0) return undefined;
  return 'an object with getters or hidden content, of which only the public fields are stored. Give its class a `toJSON` method.';
}

function describeLocation({ name }: SerializeState, path: string): string {
  if (name !== 'value') return path === '' ? `\`${name}\`` : `"${path}" in \`${name}\``;
  return path === '' ? 'The value' : `"${path}" in the value`;
}

function warn(state: SerializeState, path: string, what: string): void {
  warnOnce(what, `${describeLocation(state, path)} is ${what}`);
}

const BIGINT_WARNING = 'a bigint, which is read back as a number, and rounded beyond 2^53. Store `toString()` of it.';
const ROUNDING_ADVICE = 'Read with the option `parse: parseExact` to tell them apart.';

function reject(
  state: SerializeState,
  path: string,
  what: string,
  advice = 'JSON cannot represent that, so convert or remove it.',
): never {
  throw invalid(state.name, `${describeLocation(state, path)} is ${what}. ${advice}`);
}

/** Creates an error with the code that a node would return for such a body. */
export function invalid(parameter: string, problem: string): MeridianRequestError {
  return new MeridianRequestError(400, 'INVALID_BODY', `${problem} Nothing was written.`, { parameter });
}

/**
 * Serializes exact numbers as strings with a marker, and then strips the marker and the quotes. It also
 * checks the results of `toJSON`, and rejects anything in them that would become `null`.
 */
function stringifyExact(value: unknown, state: SerializeState): string | undefined {
  const { digits } = state;
  const mark = `${Math.random()}:`;
  const text = JSON.stringify(value, function (this: Record<string, unknown>, name, member: unknown) {
    const original = this[name];
    if (original instanceof ExactNumber) return mark + original.rawJSON;
    if (typeof member === 'bigint' || member instanceof BigInt) return mark + String(member);
    if (typeof member === 'number' && !Number.isFinite(member)) reject(state, name, String(member));
    if (member === null && original instanceof Date) reject(state, name, 'an invalid date');
    const isLeftOut = member === undefined || typeof member === 'function' || typeof member === 'symbol';
    if (isLeftOut && (Array.isArray(this) || (state.isArgument && original !== undefined)))
      reject(state, name, 'undefined, a function or a symbol');
    const source = typeof member === 'number' ? digits?.get(member) : undefined;
    return source === undefined ? member : mark + source;
  }) as string | undefined;
  return text?.replaceAll(new RegExp(`"${mark.replace('.', '\\.')}([^"]*)"`, 'g'), '$1');
}
