// Escapes and unescapes JSON strings directly on UTF-8 bytes, for text values in HTTP bodies. The generators `yield`
// after every `PAUSE_BYTES`, so that a large value does not block other requests.

import { PAUSE_BYTES } from '@meridian/core/base/json/scanner';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
const ZERO = 0x30;
/** The length of an escape such as `\u00e9`. */
const UNICODE_ESCAPE_BYTES = 6;

/**
 * For each byte that a JSON string must escape, the character after the backslash, and 0 for other bytes. `u`
 * stands for `\u00` and two digits. In UTF-8 these bytes are never part of another character.
 */
const ESCAPE_LETTERS = new Uint8Array(256);
/** For each byte after a backslash, the byte that the escape represents. */
const UNESCAPED_BYTES = Uint8Array.from({ length: 256 }, (_, byte) => byte);
for (let byte = 0; byte < 128; byte++) {
  const escaped = JSON.stringify(String.fromCharCode(byte)).slice(1, -1);
  if (escaped.length === 1) continue;
  ESCAPE_LETTERS[byte] = escaped.charCodeAt(1);
  if (escaped.length === 2) UNESCAPED_BYTES[escaped.charCodeAt(1)] = byte;
}
const ESCAPED_LENGTHS = ESCAPE_LETTERS.map((letter) =>
  letter === 0 ? 1 : letter === LETTER_U ? UNICODE_ESCAPE_BYTES : 2,
);
const DIGITS = Buffer.from('0123456789abcdef');
/** For each hexadecimal digit, its value. */
const HEX_VALUES = Uint8Array.from({ length: 256 }, (_, byte) => Number.parseInt(String.fromCharCode(byte), 16) || 0);

/** The length in bytes of UTF-8 text when encoded as a JSON string. */
export function jsonStringLength(text: Uint8Array): number {
  let length = 2;
  for (let at = 0; at < text.length; at++) length += ESCAPED_LENGTHS[text[at] as number] as number;
  return length;
}

/** Escapes UTF-8 text for a JSON string, and returns the chunks without the quotes. Pauses with `yield`. */
export function* escapeText(text: Uint8Array): Generator<void, readonly Uint8Array[]> {
  const parts: Uint8Array[] = [];
  for (let at = 0; at < text.length; at += PAUSE_BYTES) {
    if (at > 0) yield;
    parts.push(escapePart(text.subarray(at, at + PAUSE_BYTES)));
  }
  return parts;
}

function escapePart(text: Uint8Array): Uint8Array {
  const length = jsonStringLength(text) - 2;
  if (length === text.length) return text;
  const output = Buffer.allocUnsafe(length);
  let end = 0;
  for (let at = 0; at < text.length; at++) {
    const byte = text[at] as number;
    const letter = ESCAPE_LETTERS[byte] as number;
    if (letter === 0) {
      output[end++] = byte;
      continue;
    }
    output[end++] = BACKSLASH;
    output[end++] = letter;
    if (letter !== LETTER_U) continue;
    output[end++] = ZERO;
    output[end++] = ZERO;
    output[end++] = DIGITS[byte >> 4] as number;
    output[end++] = DIGITS[byte & 15] as number;
  }
  return output;
}

/**
 * Decodes a validated JSON string into UTF-8. Returns `undefined` for other JSON, and for an unpaired
 * surrogate, which UTF-8 cannot encode. Pauses with `yield`.
 */
export function* unescapeText(json: Buffer): Generator<void, Buffer | undefined> {
  if (json[0] !== QUOTE) return undefined;
  if (!json.includes(BACKSLASH)) return json.subarray(1, -1);
  const unescaped = { text: Buffer.allocUnsafe(json.length), length: 0, at: 1 };
  const end = json.length - 1;
  while (unescapePart(json, unescaped, Math.min(end, unescaped.at + PAUSE_BYTES))) {
    // Copy the result, so that the unused rest of the buffer is not retained.
    if (unescaped.at === end) return Buffer.from(unescaped.text.subarray(0, unescaped.length));
    yield;
  }
  return undefined;
}

/**
 * Unescapes `json` from the offset `unescaped.at` up to `until`, and appends to `unescaped.text`, of which `length`
 * bytes are used. Returns `false` at an unpaired surrogate.
 */
function unescapePart(json: Buffer, unescaped: { text: Buffer; length: number; at: number }, until: number): boolean {
  const { text } = unescaped;
  let { length, at } = unescaped;
  while (at < until) {
    const byte = json[at] as number;
    const escapeLetter = json[at + 1] as number;
    if (byte !== BACKSLASH) {
      text[length++] = byte;
      at++;
    } else if (escapeLetter !== LETTER_U) {
      text[length++] = UNESCAPED_BYTES[escapeLetter] as number;
      at += 2;
    } else {
      const character = characterAt(json, at);
      if (!character.isWellFormed()) return false;
      if (character < '\x80') text[length++] = character.charCodeAt(0);
      else length += text.write(character, length);
      at += character.length * UNICODE_ESCAPE_BYTES;
    }
  }
  unescaped.length = length;
  unescaped.at = at;
  return true;
}

/** The character of an escape such as `\u00e9`. A character beyond 16 bits takes two consecutive escapes. */
function characterAt(json: Buffer, at: number): string {
  const unit = codeUnitAt(json, at);
  const isFollowedByEscape =
    json[at + UNICODE_ESCAPE_BYTES] === BACKSLASH && json[at + UNICODE_ESCAPE_BYTES + 1] === LETTER_U;
  const startsSurrogatePair = unit >= 0xd800 && unit < 0xdc00 && isFollowedByEscape;
  return startsSurrogatePair
    ? String.fromCharCode(unit, codeUnitAt(json, at + UNICODE_ESCAPE_BYTES))
    : String.fromCharCode(unit);
}

function codeUnitAt(json: Buffer, at: number): number {
  let unit = 0;
  for (let digit = at + 2; digit < at + UNICODE_ESCAPE_BYTES; digit++)
    unit = unit * 16 + (HEX_VALUES[json[digit] as number] as number);
  return unit;
}
