// Reads and writes the members of JSON objects as bytes, so that values keep their exact digits and formatting.
// A member's name has two forms: a `MemberName` is a range of UTF-8 bytes without quotes or escapes, and a `QuotedName`
// is a string as `JSON.stringify` writes it, with its quotes.

import { ByteWriter } from '../../base/bytes.ts';
import { JsonError, JsonScanner } from '../../base/json/scanner.ts';
import { textIfUtf8, textOfUtf8, utf8BytesOf } from '../../base/texts.ts';
import { type MemberName, MemberTable, unescaped } from './member-table.ts';
import type { QuotedName } from './paths.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const BRACE_OPEN = 0x7b;
const BRACE_CLOSE = 0x7d;

export const EMPTY_OBJECT = Uint8Array.of(BRACE_OPEN, BRACE_CLOSE);
export const JSON_NULL = utf8BytesOf('null');

/** Whether valid JSON is an object. */
export function isObject(json: Uint8Array): boolean {
  return json[0] === BRACE_OPEN || new JsonScanner(json).peek() === BRACE_OPEN;
}

/** Whether arbitrary bytes are a valid JSON object. */
export function isValidObject(bytes: Uint8Array): boolean {
  return isObject(bytes) && isValidJson(bytes);
}

export function isValidJson(bytes: Uint8Array): boolean {
  try {
    const scanner = new JsonScanner(bytes);
    skipValue(scanner);
    scanner.expectEnd();
    return textIfUtf8(bytes) !== undefined;
  } catch (error) {
    if (error instanceof JsonError) return false;
    throw error;
  }
}

/** Skips a whole value. The scanner's method returns `false` when it pauses inside a long value, and then resumes. */
export function skipValue(scanner: JsonScanner): undefined {
  while (!scanner.skipValue());
}

/** Reads the next value, and returns it as a view. */
export function readValue(scanner: JsonScanner): Uint8Array {
  scanner.peek();
  const from = scanner.offset;
  skipValue(scanner);
  return scanner.bytes.subarray(from, scanner.offset);
}

/** Reads a member's name and the colon after it. If no quote comes next, `take` throws a `JsonError`. */
export function readName(scanner: JsonScanner): MemberName {
  if (scanner.peek() !== QUOTE) scanner.take(QUOTE, 'a member name');
  const { bytes, offset } = scanner;
  skipValue(scanner);
  const name = { bytes, from: offset + 1, to: scanner.offset - 1 };
  const { hasEscapes } = scanner;
  scanner.take(COLON, 'a colon');
  return hasEscapes ? unescaped(name) : name;
}

/** Like `readName`, but returns the name as a string, which is the same regardless of how the name was escaped. */
export function readQuotedName(scanner: JsonScanner): QuotedName {
  if (scanner.peek() !== QUOTE) scanner.take(QUOTE, 'a member name');
  const nameAsWritten = textOfUtf8(readValue(scanner));
  const name = scanner.hasEscapes ? JSON.stringify(JSON.parse(nameAsWritten)) : nameAsWritten;
  scanner.take(COLON, 'a colon');
  return name;
}

/** Reads an object, and calls `readMember` at the start of each member. @throws JsonError */
export function readObject(scanner: JsonScanner, readMember: () => void): void {
  scanner.take(BRACE_OPEN, 'an object');
  if (scanner.takeIf(BRACE_CLOSE)) return;
  do readMember();
  while (scanner.takeIf(COMMA));
  scanner.take(BRACE_CLOSE, 'a comma or the end of the object');
}

export function unquoteName(quoted: QuotedName): MemberName {
  const bytes = utf8BytesOf(quoted);
  const unquotedName = { bytes, from: 1, to: bytes.length - 1 };
  return bytes.includes(BACKSLASH) ? unescaped(unquotedName) : unquotedName;
}

/**
 * Finds the named members of an object in one pass. If a name occurs twice, the last occurrence wins, as in `JSON.parse`.
 * @throws JsonError
 */
export function findMembers(object: Uint8Array, names: Iterable<QuotedName>): ReadonlyMap<QuotedName, Uint8Array> {
  const wantedNames = new MemberTable<QuotedName>();
  for (const name of names) wantedNames.set(unquoteName(name), name);
  const membersByName = new Map<QuotedName, Uint8Array>();
  const scanner = new JsonScanner(object);
  readObject(scanner, () => {
    const name = wantedNames.get(readName(scanner));
    if (name === undefined) skipValue(scanner);
    else membersByName.set(name, readValue(scanner));
  });
  return membersByName;
}

const writer = new ByteWriter();

export function serializeMembers(members: Iterable<readonly [QuotedName, Uint8Array]>): Uint8Array {
  let separator = BRACE_OPEN;
  // The members are collected first, because producing a member may also use the shared writer.
  for (const [name, value] of [...members]) {
    writer.uint8(separator);
    writer.raw(utf8BytesOf(name));
    writer.uint8(COLON);
    writer.raw(value);
    separator = COMMA;
  }
  if (separator === BRACE_OPEN) return EMPTY_OBJECT;
  writer.uint8(BRACE_CLOSE);
  return writer.take();
}
