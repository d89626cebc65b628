// The names and values in Redis hashes and sets are arbitrary bytes, but JSON objects hold only text. Bytes that are readable
// UTF-8 are represented as that text. All other bytes are represented as a data URL: `data:;base64,AAEC`.
// Here, bytes are passed as a *binary string*, with one character per byte. A `QuotedName` is a JSON string, including
// its quotes. An *entry* is a field of a hash, or a member of a set.

import {
  asciiBytesOf,
  base64OfBinary,
  binaryOfBase64,
  binaryOfBytes,
  textIfUtf8,
  textOfUtf8,
  utf8BytesOf,
} from '../../base/texts.ts';
import type { Collection } from './object-types.ts';
import type { QuotedName } from './paths.ts';

const PREFIX = 'data:;base64,';
const BEYOND_ASCII = /[\u0080-\uffff]/;
/** JSON would escape each of these control characters as six characters. */
// oxlint-disable-next-line no-control-regex -- finding these is the purpose
const UNREADABLE = /[\x00-\x08\x0b\x0c\x0e-\x1f]/;
const QUOTE = 0x22;

export const SET_MEMBER = utf8BytesOf('true');

/** The JSON string that represents a binary string. */
export function binaryToJsonString(binary: string): QuotedName {
  const isText = !UNREADABLE.test(binary) && decodedUrl(binary) === undefined;
  const text = isText && BEYOND_ASCII.test(binary) ? textIfUtf8(asciiBytesOf(binary)) : binary;
  return isText && text !== undefined ? JSON.stringify(text) : `"${PREFIX}${base64OfBinary(binary)}"`;
}

export function jsonStringToBinary(quoted: QuotedName): string {
  const text = quoted.includes('\\') ? (JSON.parse(quoted) as string) : quoted.slice(1, -1);
  return decodedUrl(text) ?? binaryOfText(text);
}

/** The JSON of an entry's value. Set members have no value, so their JSON is `true`. */
export function entryValueToJson(type: Collection, binary: string): Uint8Array {
  return type === 'set' ? SET_MEMBER : utf8BytesOf(binaryToJsonString(binary));
}

/**
 * The value of an entry. A client may have written a whole hash over HTTP with non-string values. Such
 * values are returned as their JSON text.
 */
export function entryValueFromJson(type: Collection, json: Uint8Array): string {
  if (type === 'set') return '';
  return json[0] === QUOTE ? jsonStringToBinary(textOfUtf8(json)) : binaryOfBytes(json);
}

function binaryOfText(text: string): string {
  return BEYOND_ASCII.test(text) ? binaryOfBytes(utf8BytesOf(text)) : text;
}

/**
 * Decodes a data URL, but only in the exact form that Meridian would write. Any other URL is plain
 * text, so that no two names refer to the same entry.
 */
function decodedUrl(text: string): string | undefined {
  const binary = text.startsWith(PREFIX) ? binaryOfBase64(text.slice(PREFIX.length)) : undefined;
  return binary !== undefined && binaryToJsonString(binary) === `"${text}"` ? binary : undefined;
}
