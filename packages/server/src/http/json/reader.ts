// A JSON parser for request bodies. It builds only the parts that the caller's `JsonShape` asks for. Its functions are
// generators that `yield` periodically on large input, so that other requests can run. `scanner.skipValue()` moves past
// one value, and returns false if it paused before the end, in which case it is called again.
// Bytes in this file: 0x22 is `"`, 0x2c `,`, 0x3a `:`, 0x5b `[`, 0x5d `]`, 0x7b `{` and 0x7d `}`.

import { isUtf8 } from 'node:buffer';
import { JSON_DEPTH_MAX, JsonError, JsonScanner, PAUSE_BYTES } from '@meridian/core/base/json/scanner';
import { asBuffer } from './writer.ts';

type Scanner = JsonScanner<Buffer>;

/**
 * Specifies which parts of a JSON value to build, so that a request cannot make the server build more
 * than it uses.
 * - `sent` builds nothing. The result is a `Buffer` over the value's bytes, as they were sent.
 * - `plain` builds strings, numbers, booleans and `null`. An array or object is read as empty.
 */
export type JsonShape = 'sent' | 'plain' | ContainerShape;

/** The shapes of an object's members or an array's items. A value of another kind is read as `plain`. */
export interface ContainerShape {
  readonly members?: ReadonlyMap<string, JsonShape>;
  /** The shape of members with other names. If unset, they are rejected. */
  readonly otherMembers?: JsonShape;
  readonly items?: JsonShape;
  /** The maximum number of members or items. */
  readonly max?: number;
  /** The maximum total number of "parts", that is, members and items, at all depths. */
  readonly partsMax?: number;
  /** Skips all items after the first. */
  readonly isFirstOnly?: boolean;
}

const recursiveShape: { items?: JsonShape; otherMembers?: JsonShape } = {};
recursiveShape.items = recursiveShape;
recursiveShape.otherMembers = recursiveShape;
/** Builds everything. */
export const FULL_JSON_SHAPE: JsonShape = recursiveShape;

const VALUE_FIELD_PREFIX = Buffer.from('{"value":');
/** What may follow the value on the fast path, as `JSON.stringify` and Python's `json.dumps` write it. */
const TTL_SUFFIX = /^, ?"ttl": ?([1-9]\d{0,9})\}$/;
const TTL_BYTES_MAX = 20;

/** An error about a part of the body. */
export class JsonPathError extends JsonError {
  /** The path of names and indexes to the part. */
  readonly path: (string | number)[] = [];
  /** The name of the unknown field, if that is the error. */
  readonly field: string | undefined;
  /** The fields that are allowed at that path. */
  readonly allowedFields: readonly string[];

  constructor(message: string, field?: string, known: Iterable<string> = []) {
    super(message);
    this.field = field;
    this.allowedFields = [...known];
  }
}

/** The context in which a part is read. */
interface ReadContext {
  readonly depth: number;
  /** The innermost enclosing value that has a `partsMax`, with the number of its parts read so far. */
  readonly limited: { parts: number; readonly partsMax: number };
}

const ROOT_CONTEXT: ReadContext = { depth: 0, limited: { parts: 0, partsMax: Number.POSITIVE_INFINITY } };

/**
 * Parses JSON according to a shape, and pauses with `yield` so that other requests can proceed. An object with
 * a duplicate name is rejected, because JSON parsers disagree about which member wins.
 * @throws JsonError
 */
export function* readJson(bytes: Uint8Array, shape: JsonShape): Generator<void, unknown> {
  const scanner = createScanner(bytes);
  const value = yield* readValue(scanner, shape, ROOT_CONTEXT);
  scanner.expectEnd();
  return value;
}

/**
 * Fast path for the most common body of a write: `{"value": ...}`, optionally with a `ttl` after the value. Returns
 * `undefined` for any other body, and for a large body, which must then be read with `readJson`.
 * @throws JsonError
 */
export function tryReadSimpleEnvelope(bytes: Buffer): { readonly value: Buffer; readonly ttl?: number } | undefined {
  if (bytes.length < VALUE_FIELD_PREFIX.length || bytes.length > PAUSE_BYTES) return undefined;
  for (let at = 0; at < VALUE_FIELD_PREFIX.length; at++) if (bytes[at] !== VALUE_FIELD_PREFIX[at]) return undefined;
  const scanner = createScanner(bytes, VALUE_FIELD_PREFIX.length);
  scanner.peek();
  const from = scanner.offset;
  scanner.skipValue();
  const value = bytes.subarray(from, scanner.offset);
  if (!scanner.takeIf(0x7d)) {
    if (bytes.length - scanner.offset > TTL_BYTES_MAX) return undefined;
    const ttl = TTL_SUFFIX.exec(bytes.toString('latin1', scanner.offset))?.[1];
    return ttl === undefined ? undefined : { value, ttl: Number(ttl) };
  }
  scanner.expectEnd();
  return { value };
}

/** Checks that the bytes are one JSON value in UTF-8, and pauses like `readJson`. @throws JsonError */
export function* checkJson(bytes: Uint8Array): Generator<void, void> {
  const scanner = createScanner(bytes);
  while (!scanner.skipValue()) yield;
  scanner.expectEnd();
}

export function* isJson(bytes: Uint8Array): Generator<void, boolean> {
  try {
    yield* checkJson(bytes);
    return true;
  } catch {
    return false;
  }
}

/** Removes the byte order mark that some editors write before UTF-8. */
export function withoutByteOrderMark(bytes: Buffer): Buffer {
  return bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf ? bytes.subarray(3) : bytes;
}

function createScanner(bytes: Uint8Array, at = 0): Scanner {
  if (!isUtf8(bytes)) throw new JsonError('is not UTF-8, which JSON requires');
  return new JsonScanner(asBuffer(bytes), at);
}

function* readValue(scanner: Scanner, shape: JsonShape, context: ReadContext): Generator<void, unknown> {
  if (isContainerToBuild(scanner, shape)) return yield* readContainer(scanner, shape, context);
  const from = scanner.offset;
  while (!scanner.skipValue()) yield;
  return simpleValue(scanner, from, shape);
}

/** Whether the next value is an array or object whose contents are to be built. */
function isContainerToBuild(scanner: Scanner, shape: JsonShape): shape is ContainerShape {
  const first = scanner.peek();
  if (typeof shape !== 'object') return false;
  return first === 0x7b
    ? (shape.members ?? shape.otherMembers) !== undefined
    : first === 0x5b && shape.items !== undefined;
}

function readContainer(
  scanner: Scanner,
  shape: ContainerShape,
  { depth, limited }: ReadContext,
): Generator<void, object> {
  if (depth === JSON_DEPTH_MAX) throw new JsonError(`is nested more than ${JSON_DEPTH_MAX} levels deep`);
  const { partsMax } = shape;
  const innerContext = { depth: depth + 1, limited: partsMax === undefined ? limited : { parts: 0, partsMax } };
  if (scanner.takeIf(0x7b)) return readObject(scanner, shape, innerContext);
  scanner.take(0x5b, 'an array');
  return readArray(scanner, shape, innerContext);
}

/** Enforces `partsMax`. Called before each member or item. */
function countPart({ limited }: ReadContext): void {
  if (++limited.parts > limited.partsMax)
    throw new JsonPathError(
      `exceeds the ${limited.partsMax} fields and items that are allowed in total, including nested ones`,
    );
}

function* readObject(
  scanner: Scanner,
  { members: memberShapes, otherMembers, max = Infinity }: ContainerShape,
  context: ReadContext,
): Generator<void, object> {
  // Without a prototype, `__proto__` is a name like any other.
  const object = (otherMembers === undefined ? {} : Object.create(null)) as Record<string, unknown>;
  if (scanner.takeIf(0x7d)) return object;
  for (let memberCount = 1; ; memberCount++) {
    // `isPauseDue` is true once enough bytes have been scanned since the last pause.
    if (scanner.isPauseDue()) yield;
    countPart(context);
    if (scanner.peek() !== 0x22) scanner.take(0x22, 'a member name');
    const nameFrom = scanner.offset;
    while (!scanner.skipValue()) yield;
    const name = simpleValue(scanner, nameFrom, 'plain') as string;
    const shape = memberShapes?.get(name) ?? otherMembers;
    if (shape === undefined)
      throw new JsonPathError(
        `has the unknown field "${truncateForMessage(name)}"`,
        truncateForMessage(name),
        memberShapes?.keys(),
      );
    if (memberCount > max) throw new JsonPathError(`must not have more than ${max} fields`);
    if (name in object)
      throw new JsonError(`has the name ${JSON.stringify(truncateForMessage(name))} twice in one object`);
    scanner.take(0x3a, 'a colon');
    if (isContainerToBuild(scanner, shape)) {
      object[name] = yield* withErrorPath(name, readContainer(scanner, shape, context));
    } else {
      const from = scanner.offset;
      while (!scanner.skipValue()) yield;
      object[name] = simpleValue(scanner, from, shape);
    }
    if (scanner.takeIf(0x7d)) return object;
    scanner.take(0x2c, 'a comma or the end of the object');
  }
}

function* readArray(
  scanner: Scanner,
  { items = 'plain', max = Infinity, isFirstOnly }: ContainerShape,
  context: ReadContext,
): Generator<void, unknown[]> {
  const array: unknown[] = [];
  if (scanner.takeIf(0x5d)) return array;
  for (let index = 0; ; index++) {
    if (scanner.isPauseDue()) yield;
    countPart(context);
    if (index === max) throw new JsonPathError(`must not have more than ${max} items`);
    if (index > 0 && isFirstOnly) while (!scanner.skipValue()) yield;
    else array.push(yield* withErrorPath(index, readValue(scanner, items, context)));
    if (scanner.takeIf(0x5d)) return array;
    scanner.take(0x2c, 'a comma or the end of the array');
  }
}

function* withErrorPath<Value>(name: string | number, reader: Generator<void, Value>): Generator<void, Value> {
  try {
    return yield* reader;
  } catch (error) {
    if (error instanceof JsonPathError) error.path.unshift(name);
    throw error;
  }
}

/** The value that was just skipped: a scalar, or an array or object whose contents are not built. */
function simpleValue({ bytes, offset, hasEscapes }: Scanner, from: number, shape: JsonShape): unknown {
  if (shape === 'sent') return bytes.subarray(from, offset);
  switch (bytes[from]) {
    case 0x22:
      return hasEscapes
        ? JSON.parse(bytes.toString('utf8', from, offset))
        : bytes.toString('utf8', from + 1, offset - 1);
    case 0x7b:
      return {};
    case 0x5b:
      return [];
    default:
      return JSON.parse(bytes.toString('latin1', from, offset));
  }
}

/** Truncates a text for an error message. */
export function truncateForMessage(text: string, lengthMax = 60): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax).toWellFormed()}...` : text;
}
