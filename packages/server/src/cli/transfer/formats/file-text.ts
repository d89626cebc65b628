// Streams the text of a file for `meridian import`.

import iconv from 'iconv-lite';
import { createDecoder } from '../../../config/decode-text.ts';
import { SettingError } from '../../../config/setting-error.ts';
import type { RereadableInput } from '../rereadable-input.ts';
import { decompressed } from './decompress.ts';

/** Streams a text in pieces. Each call starts at its beginning. */
export type ReadText = () => AsyncIterable<string>;

export const NOT_TEXT_ADVICE =
  'Name its encoding, such as --encoding windows-1252 or --encoding utf-16le. Save a workbook as "CSV UTF-8", and unpack an archive first';

/** @throws SettingError if the encoding is unknown, or the file has bytes that are invalid in it */
export async function* readFileText(
  { name, read }: RereadableInput,
  encoding: string | undefined,
): AsyncGenerator<string, void, void> {
  const isKnown: boolean = encoding === undefined || iconv.encodingExists(encoding);
  if (!isKnown)
    throw new SettingError(
      '--encoding',
      `unknown encoding '${encoding}'; known ones are windows-1252, windows-1251, cp850, macintosh, shift_jis, gbk and others`,
    );
  const { head, bytes } = await decompressed(read(), name);
  const decode = createDecoder(name, head, NOT_TEXT_ADVICE, encoding);
  for await (const piece of bytes) yield decode(piece);
  yield decode();
}

/** The first `length` characters of a text. */
export async function headOf(pieces: AsyncIterable<string>, length: number): Promise<string> {
  let head = '';
  for await (const piece of pieces) {
    head += piece;
    if (head.length >= length) break;
  }
  return head.slice(0, length);
}
