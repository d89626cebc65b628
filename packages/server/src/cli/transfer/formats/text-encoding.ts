// Detects the character encoding of a file for `meridian import`, and decodes it.

import { isUtf8 } from 'node:buffer';
import iconv from 'iconv-lite';
import { SettingError } from '../../../config/setting-error.ts';

/** Replaces bytes that are invalid in the encoding. Unicode reserves this character, so no text contains it. */
export const INVALID_BYTE_MARKER = '\ufdd0';

const BYTE_ORDER_MARKS: readonly (readonly [encoding: string, mark: readonly number[]])[] = [
  ['utf-8', [0xef, 0xbb, 0xbf]],
  ['utf-32le', [0xff, 0xfe, 0, 0]],
  ['utf-32be', [0, 0, 0xfe, 0xff]],
  ['utf-16le', [0xff, 0xfe]],
  ['utf-16be', [0xfe, 0xff]],
];

/** Examples for messages. */
export const EXAMPLE_ENCODINGS =
  'windows-1252, windows-1250, windows-1251, cp850, macintosh, shift_jis, gbk, big5, euc-kr';

/**
 * These encodings are read as Windows-1252, as browsers do: it has all their characters, and files
 * with these labels nearly always use it.
 */
const READ_AS_WINDOWS_1252 = /^(ascii|us-ascii|ansi|latin-?1|iso-?8859-?1)$/i;

/**
 * Detects the encoding of a file that starts with `head`: from its byte-order mark, else `requested`,
 * else UTF-16 if every second byte is zero, else UTF-8.
 * @throws SettingError if `requested` is unknown
 */
export function detectEncoding(head: Buffer, requested: string | undefined): string {
  const requestedEncoding =
    requested !== undefined && READ_AS_WINDOWS_1252.test(requested) ? 'windows-1252' : requested;
  const isKnown: boolean = requestedEncoding === undefined || iconv.encodingExists(requestedEncoding);
  if (!isKnown)
    throw new SettingError(
      '--encoding',
      `unknown encoding '${requested}'; known ones are ${EXAMPLE_ENCODINGS} and others`,
    );
  const byteOrderMark = BYTE_ORDER_MARKS.find(([, mark]) => mark.every((byte, at) => head[at] === byte));
  return byteOrderMark?.[0] ?? requestedEncoding ?? utf16WithoutMark(head) ?? 'utf-8';
}

/**
 * Detects UTF-16 without a byte-order mark. Text in any language has line breaks, spaces and separators, whose high
 * byte is zero, so the test is whether zero bytes occur only at even or only at odd offsets.
 */
function utf16WithoutMark(head: Buffer): string | undefined {
  const zeros = [0, 0];
  for (let at = 0; at < head.length; at++) if (head[at] === 0) zeros[at % 2]!++;
  const [even = 0, odd = 0] = zeros;
  if (Math.min(even, odd) > 0 || Math.max(even, odd) === 0) return undefined;
  const encoding = odd > 0 ? 'utf-16le' : 'utf-16be';
  // The first character must be ASCII, as in JSON and in nearly every header.
  return head[odd > 0 ? 1 : 0] === 0 && !/[\p{Cn}\p{Cs}]/u.test(iconv.decode(head, encoding).slice(0, -1))
    ? encoding
    : undefined;
}

/** Decodes a stream. Removes the byte-order mark, and replaces invalid bytes with `INVALID_BYTE_MARKER`. */
export async function* decodeTextStream(
  stream: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  encoding: string,
): AsyncGenerator<string, void, void> {
  if (/^utf-?8$/i.test(encoding)) return yield* utf8Text(stream);
  const decoder = iconv.getDecoder(encoding);
  const isUnicode = /^u(tf|cs)/i.test(encoding);
  // The decoder writes U+FFFD for invalid bytes. In a Unicode encoding, that character may also be part of the text.
  const flagInvalid = (text = '') => (isUnicode ? text : text.replaceAll('\ufffd', INVALID_BYTE_MARKER));
  for await (const piece of stream) yield flagInvalid(decoder.write(Buffer.from(piece)));
  yield flagInvalid(decoder.end());
}

async function* utf8Text(stream: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<string, void, void> {
  let rest = Buffer.alloc(0);
  let isFirst = true;
  for await (const piece of stream) {
    const bytes = Buffer.concat([rest, piece]);
    const end = endOfCharacters(bytes);
    rest = bytes.subarray(end);
    const text = decodeUtf8(bytes.subarray(0, end));
    yield isFirst && text.startsWith('\ufeff') ? text.slice(1) : text;
    isFirst &&= text === '';
  }
  yield decodeUtf8(rest);
}

/** The end of the last complete character. */
function endOfCharacters(bytes: Buffer): number {
  for (let distanceFromEnd = 1; distanceFromEnd <= Math.min(3, bytes.length); distanceFromEnd++) {
    const byte = bytes[bytes.length - distanceFromEnd] ?? 0;
    if (byte < 0x80) break;
    if (byte < 0xc0) continue;
    const length = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2;
    return length > distanceFromEnd ? bytes.length - distanceFromEnd : bytes.length;
  }
  return bytes.length;
}

/**
 * Decodes UTF-8, with `INVALID_BYTE_MARKER` for invalid bytes. Invalid input is decoded line by line, so that a genuine
 * U+FFFD in a valid line is kept.
 */
function decodeUtf8(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString();
  const lines: string[] = [];
  for (let from = 0, end = 0; from < bytes.length; from = end) {
    end = bytes.indexOf('\n', from) + 1 || bytes.length;
    const line = bytes.subarray(from, end);
    lines.push(isUtf8(line) ? line.toString() : line.toString().replaceAll('\ufffd', INVALID_BYTE_MARKER));
  }
  return lines.join('');
}
