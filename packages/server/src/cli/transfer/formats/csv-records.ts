// Splits CSV text into rows of cells for `meridian import`. A row with a quoting mistake is reported, not thrown.

import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { parse } from 'csv-parse';
import { countLineBreaks, ROW_LENGTH_MAX } from '../lines.ts';

/** One row of a CSV file. */
export interface CsvRecord {
  /** The line where the row starts, counted from 1. */
  readonly line: number;
  readonly cells: readonly string[];
  /** Why the row cannot be parsed. If set, `cells` is empty. */
  readonly problem?: string;
  /** The text of a row with a problem. */
  readonly raw?: string;
}

export interface Dialect {
  readonly separator: string;
  /** Whether spaces around separators are padding rather than part of the cells. */
  readonly isPadded: boolean;
}

interface ParserOutput {
  readonly record: readonly string[];
  readonly raw: string;
  readonly error?: string | undefined;
}

/**
 * Reads the rows of CSV text, including blank rows. `firstLine` is the line of the file where the text
 * starts. Stops after a row that is too long.
 */
export async function* parseCsvRecords(
  pieces: AsyncIterable<string> | Iterable<string>,
  { separator, isPadded }: Dialect,
  firstLine = 1,
): AsyncGenerator<CsvRecord, void, void> {
  const parser = parse({
    delimiter: separator,
    record_delimiter: ['\r\n', '\n', '\r'],
    trim: isPadded,
    relax_quotes: true,
    relax_column_count: true,
    raw: true,
    max_record_size: ROW_LENGTH_MAX,
    // Emit an invalid row as a record with an `error`. If the stream failed instead, it would drop the rows before it.
    skip_records_with_error: true,
    on_skip: (error, raw = '') => {
      parser.push({ record: [], raw, error: error?.code });
      return undefined;
    },
  });
  // The pipeline's errors can be ignored here, because the loop below throws them too.
  pipeline(Readable.from(pieces), parser).catch(() => {});
  let line = firstLine;
  for await (const { record, raw, error } of parser as AsyncIterable<ParserOutput>) {
    const cells = record.map((cell) => (/^\s*"/.test(cell) ? stripPaddedQuotes(cell, raw) : cell));
    // Concatenated files can have byte-order marks in the middle.
    if (cells[0]?.startsWith('\ufeff')) cells[0] = cells[0].slice(1);
    const lastLine = line + countLineBreaks(raw.trimEnd());
    if (error === undefined && !cells.includes(undefined)) yield { line, cells: cells as string[] };
    else
      yield {
        line,
        cells: [],
        raw,
        problem: error === TOO_LONG ? ROW_TOO_LONG : describeQuotingMistake(raw, lastLine),
      };
    if (error === TOO_LONG) return;
    line = lastLine + 1;
  }
}

const TOO_LONG = 'CSV_MAX_RECORD_SIZE';
const ROW_TOO_LONG = 'The row is too long, so the rest of the file was not read. Is a closing quote missing?';

function describeQuotingMistake(raw: string, lastLine: number): string {
  if (raw.includes(BACKSLASH_QUOTE))
    return `Quotes in this row are escaped as ${BACKSLASH_QUOTE}, but CSV needs "". Replace them in the file.`;
  return `This row has a quote without a closing one, so everything up to line ${lastLine} was skipped. Close the quote, or double it ("") if it is part of a quoted cell.`;
}

/** MySQL escapes quotes this way, and so do people who are used to JSON. */
const BACKSLASH_QUOTE = '\\"';

/**
 * In the row `1, "Tea"`, the parser keeps the quotes of the second cell, because a space precedes them. This removes
 * them. If the cell is not validly quoted, and has line breaks or `\"`, returns `undefined`: a quoting mistake.
 */
function stripPaddedQuotes(cell: string, raw: string): string | undefined {
  const [, unquoted = cell] = /^\s*"(.*)"\s*$/s.exec(cell) ?? [];
  // Choose the reading of the cell that, when quoted as CSV, occurs in the row's raw text.
  const intendedText = [cell, unquoted, unquoted.replaceAll('""', '"')].find((text) =>
    raw.includes(`"${text.replaceAll('"', '""')}"`),
  );
  return intendedText ?? (countLineBreaks(cell) > 0 || cell.includes(BACKSLASH_QUOTE) ? undefined : cell);
}
