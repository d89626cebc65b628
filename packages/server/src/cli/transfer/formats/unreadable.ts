// Diagnoses encoding problems in imported text.

import { isUtf8 } from 'node:buffer';
import iconv from 'iconv-lite';
import { PIPE_TO_IMPORT } from '../import-command.ts';
import { countLineBreaks } from '../lines.ts';
import { EXAMPLE_ENCODINGS, INVALID_BYTE_MARKER } from './text-encoding.ts';

/** Excel's encoding for "CSV" in Western Europe and America. */
const WESTERN = 'windows-1252';
const SHOWN_LENGTH = 40;

/** Why the text of a row cannot be stored, or `undefined` if it can. */
export function findInvalidTextProblem(text: string): string | undefined {
  if (text.includes(INVALID_BYTE_MARKER))
    return `The row has bytes that are not valid text. Correct them, or name the encoding of the file, such as --encoding ${WESTERN}.`;
  if (text.includes('\0')) return `The row contains NUL bytes. Remove them: tr -d '\\0' < FILE ${PIPE_TO_IMPORT}`;
  return undefined;
}

/**
 * Reports the first line that is not valid in `encoding`, and suggests another encoding. `head` is the start of the
 * file, and `text` is `head` decoded, with `INVALID_BYTE_MARKER` in place of invalid bytes. Returns `undefined` if all
 * lines are valid, or if most non-ASCII characters are valid, in which case only individual rows are corrupt.
 */
export function diagnoseWrongEncoding(head: Buffer, text: string, encoding: string): string | undefined {
  const invalidCount = text.split(INVALID_BYTE_MARKER).length - 1;
  const validNonAsciiCount = (text.match(/\P{ASCII}/gu)?.length ?? 0) - invalidCount;
  if (invalidCount === 0 || validNonAsciiCount > 2 * invalidCount) return undefined;
  const validStart = text.slice(0, text.indexOf(INVALID_BYTE_MARKER));
  const line = countLineBreaks(validStart);
  const excerptStart = Math.max(0, validStart.length - validStart.search(/[^\r\n]*$/) - SHOWN_LENGTH / 2);
  const lineAsWestern = iconv.decode(head, WESTERN).split(/\r\n?|\n/)[line] ?? '';
  return (
    `Line ${line + 1} is not in ${encoding}. Name the encoding with --encoding. In ${WESTERN}, which Excel uses in ` +
    `Western Europe and America, it reads ${JSON.stringify(lineAsWestern.slice(excerptStart, excerptStart + SHOWN_LENGTH))}. ` +
    `Other encodings to try: ${EXAMPLE_ENCODINGS}.`
  );
}

/**
 * Whether a file that is read in another encoding is probably UTF-8. Text with non-ASCII characters in
 * another encoding is practically never valid UTF-8.
 */
export function isProbablyUtf8(head: Buffer, encoding: string): boolean {
  return !/^u(tf|cs)/i.test(encoding) && isUtf8(head) && head.some((byte) => byte > 0x7f);
}
