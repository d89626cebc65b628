// Reads the rows of a JSON file for `meridian import`. `pieces` is the file's text, and `prefix` is prepended to keys.

import type { ColumnFlags } from '../columns.ts';
import { splitIntoLines } from '../lines.ts';
import { type ParsedRow, parseRow, type ReadRow } from '../row.ts';
import { splitJsonValues } from './json-texts.ts';
import { findInvalidTextProblem } from './unreadable.ts';

const TOO_LONG = 'The row is too long to import. Check it for a missing closing quote or line break.';
const CUT_OFF = 'The JSON ends here, but is not complete. Rows may be missing, so copy or create the file again.';

/** Reads newline-delimited JSON. A broken row does not affect the next line. */
export async function* readJsonLineRows(
  pieces: AsyncIterable<string>,
  prefix: string,
  flags: ColumnFlags,
): AsyncGenerator<ReadRow, void, void> {
  for await (const { number: line, text } of splitIntoLines(pieces)) {
    const trimmed = text?.trim();
    if (trimmed === '') continue;
    // Accept a JSON array whose brackets are missing.
    const row = trimmed?.endsWith(',') ? trimmed.slice(0, -1) : trimmed;
    yield withPosition({ line }, row, parseText(row, prefix, flags));
  }
}

/** Reads JSON arrays, and objects that span several lines. */
export async function* readJsonValueRows(
  pieces: AsyncIterable<string>,
  prefix: string,
  flags: ColumnFlags,
): AsyncGenerator<ReadRow, void, void> {
  for await (const { text, line, item, isCutOff } of splitJsonValues(pieces))
    yield withPosition({ line, item }, text, isCutOff ? { problem: CUT_OFF } : parseText(text, prefix, flags));
}

/** `text` is `undefined` for a row that exceeds the length limit. */
function parseText(text: string | undefined, prefix: string, flags: ColumnFlags): ParsedRow {
  if (text === undefined) return { problem: TOO_LONG };
  const problem = findInvalidTextProblem(text);
  return problem === undefined ? parseRow(text, prefix, flags) : { problem };
}

function withPosition(position: { line: number; item?: number }, text: string | undefined, row: ParsedRow): ReadRow {
  return 'problem' in row ? { ...position, ...row, text } : { ...position, ...row };
}
