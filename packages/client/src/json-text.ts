import { MeridianRequestError } from './errors.ts';
import { type Digits, ExactNumber } from './exact-json.ts';
import { warnOnce } from './given-options.ts';

/** Deeper values are left to `JSON.stringify`, which refuses circles. */
const DEPTH_MAX = 500;
/** Objects that JSON writes as the plain value that they hold. */
const BOXES: ReadonlySet<string> = new Set(['Number', 'String', 'Boolean', 'BigInt']);

/**
 * The JSON text of a value. A `bigint`, numbers of `parseExact`, and integers that were rounded when the key was read get all their
 * digits. As in `JSON.stringify`, members of an object that are `undefined` or functions are left out. Warns once of each kind
 * of value that is read back as something else, such as a `Buffer` or a `Date`.
 * @param isStored whether a `bigint` is such a value. As the step of an increment, it is not.
 * @throws MeridianRequestError INVALID_BODY for what JSON cannot hold, and `JSON.stringify` would replace without a word: `undefined`,
 * `NaN`, a promise, a map, a set, bytes inside of a value
 */
export function jsonText(value: unknown, digits?: Digits, isStored = false): string {
  const found = { isExact: true, digits, isStored };
  check(value, '', 0, found);
  return (found.isExact ? JSON.stringify(value) : stringifyExactly(value, digits)) ?? refuse('', 'undefined');
}

interface Found {
  isExact: boolean;
  readonly isStored: boolean;
  readonly digits: Digits | undefined;
}

function check(value: unknown, path: string, depth: number, found: Found): void {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null || depth > DEPTH_MAX) return;
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) refuse(path, String(value));
    if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return;
    if (!found.digits?.has(value)) return;
    if (found.digits.get(value) === undefined)
      refuse(path, `${value}, to which several integers of this key were rounded`, ROUNDED);
    found.isExact = false;
    return;
  }
  if (typeof value === 'bigint' || value instanceof ExactNumber) {
    if (typeof value === 'bigint' && found.isStored) warn(path, BIGINT);
    found.isExact = false;
    return;
  }
  if (typeof value !== 'object') refuse(path, value === undefined ? 'undefined' : `a ${typeof value}`);
  const lost = lostBy(value as object);
  if (lost !== undefined) refuse(path, lost);
  const change = changeOf(value as object);
  if (change !== undefined) warn(path, change);
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') return;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) check(value[at], `${path}[${at}]`, depth + 1, found);
    return;
  }
  for (const name of Object.keys(value as object)) {
    const member = (value as Record<string, unknown>)[name];
    if (member === undefined) continue;
    const inner = path === '' ? name : `${path}.${name}`;
    if (typeof member === 'function' || typeof member === 'symbol')
      warn(inner, `a ${typeof member}, which is left out.`);
    else check(member, inner, depth + 1, found);
  }
}

/** The name of an object whose content `JSON.stringify` would drop. */
function lostBy(value: object): string | undefined {
  if (typeof (value as { then?: unknown }).then === 'function') return 'a promise: use `await` before it';
  const kind = kindOf(value);
  if (kind === 'Object' || kind === 'Array') return undefined;
  if (kind === 'Date') return Number.isNaN((value as Date).getTime()) ? 'an invalid date' : undefined;
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') return undefined;
  if (BOXES.has(kind)) return undefined;
  const isLost = kind === 'Error' || ArrayBuffer.isView(value) || Object.keys(value).length === 0;
  return isLost ? `an object of type ${kind}` : undefined;
}

/** What JSON makes of an object that it can write, if the caller may not expect that. A program's own `toJSON` says what it wants. */
function changeOf(value: object): string | undefined {
  const prototype: unknown = Object.getPrototypeOf(value);
  // Not a comparison with `Object.prototype`, because sandboxes have their own.
  if (Array.isArray(value) || prototype === null || Object.getPrototypeOf(prototype) === null) return undefined;
  if (ArrayBuffer.isView(value))
    return "a Buffer, which is read back as an object with a list of numbers. Store `toString('base64')` of it, or give the bytes a key of their own.";
  const kind = kindOf(value);
  if (kind === 'Date') return 'a Date, which is read back as a string. If you mean that, store `toISOString()` of it.';
  if (kind === 'URL' || kind.startsWith('Temporal.'))
    return `a ${kind}, which is read back as a string. If you mean that, store \`toString()\` of it.`;
  if (BOXES.has(kind) || typeof (value as { toJSON?: unknown }).toJSON === 'function') return undefined;
  if (kind === 'Object' && Object.keys(value).length > 0) return undefined;
  return 'an object with getters or hidden content, of which only the public fields are stored. Give its class a `toJSON` method.';
}

function kindOf(value: object): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}

function placeOf(path: string): string {
  return path === '' ? 'The value' : `"${path}" in the value`;
}

function warn(path: string, what: string): void {
  warnOnce(what, `${placeOf(path)} is ${what}`);
}

const BIGINT = 'a bigint, which is read back as a number, and rounded beyond 2^53. Store `toString()` of it.';
const ROUNDED = 'Read with the option `parse: parseExact` to tell them apart.';

function refuse(path: string, what: string, advice = 'JSON cannot hold that.'): never {
  throw new MeridianRequestError(400, 'INVALID_BODY', `${placeOf(path)} is ${what}. ${advice} Nothing was written.`);
}

/** Writes exact numbers as strings with a mark, and then removes the mark and the quotes. */
function stringifyExactly(value: unknown, digits: Digits | undefined): string | undefined {
  const mark = `${Math.random()}:`;
  const text = JSON.stringify(value, function (this: Record<string, unknown>, name, member: unknown) {
    const original = this[name];
    if (original instanceof ExactNumber) return mark + original.rawJSON;
    if (typeof member === 'bigint') return mark + String(member);
    const source = typeof member === 'number' ? digits?.get(member) : undefined;
    return source === undefined ? member : mark + source;
  }) as string | undefined;
  return text?.replaceAll(new RegExp(`"${mark.replace('.', '\\.')}([^"]*)"`, 'g'), '$1');
}
