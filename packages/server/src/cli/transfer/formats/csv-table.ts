// Detects the structure of a CSV file for `meridian import`. It tries each separator on the start of the file, and
// prefers the one whose header has the key column, and then the one whose rows best match the header's width.

import { type ColumnFlags, type Columns, formatQuotedNames, resolveColumns } from '../columns.ts';
import { startOfLine } from '../lines.ts';
import { type CsvRecord, type Dialect, parseCsvRecords } from './csv-records.ts';

/** The detected structure of a CSV file. */
export interface Table extends Dialect {
  /** The column names. '' stands for an unnamed, empty column. */
  readonly names: readonly string[];
  readonly columns: Columns;
  /** The line of the header. */
  readonly headerLine: number;
  /** The number of characters before the header. */
  readonly headerOffset: number;
}

export interface TableFlags extends ColumnFlags {
  readonly separator?: string;
}

interface DialectCandidate extends Dialect {
  readonly header: CsvRecord;
  /** The non-blank rows below the header. */
  readonly below: readonly CsvRecord[];
  /** Whether the header has the key column. */
  readonly hasKey: boolean;
  /** The fraction of rows that have as many cells as the header. */
  readonly matchingWidthShare: number;
}

/** Names for the tab, which is hard to type in a shell. */
const NAMED_SEPARATORS: Readonly<Record<string, string>> = { tab: '\t', '\\t': '\t' };
const SEPARATORS = [',', ';', '\t', '|'];
/** How many rows to search for the header. Titles and notes above a header take fewer rows than this. */
const HEADER_ROW_MAX = 20;

/** Detects the separator and the header at the start of a file. `isWhole` is true if `head` is the whole file. */
export async function detectCsvTable(
  head: string,
  isWhole: boolean,
  flags: TableFlags,
): Promise<Table | { readonly problem: string }> {
  const separator =
    flags.separator === undefined ? separatorLine(head) : (NAMED_SEPARATORS[flags.separator] ?? flags.separator);
  const candidates: DialectCandidate[] = [];
  for (const candidate of separator === undefined ? SEPARATORS : [separator]) {
    const detected = await trySeparator(head, isWhole, candidate, flags.key?.[0] ?? 'key');
    if (detected) candidates.push(detected);
  }
  const [best] = candidates.toSorted(
    (left, right) =>
      Number(right.hasKey) - Number(left.hasKey) ||
      right.matchingWidthShare - left.matchingWidthShare ||
      left.header.line - right.header.line ||
      right.header.cells.length - left.header.cells.length,
  );
  if (!best) return { problem: noTableMessage(head, separator) };
  const names = columnNames(best);
  const columns = resolveColumns(names.filter(Boolean), flags);
  if ('problem' in columns) {
    const header = `Line ${best.header.line} is read as the header. If that line is data, add a line of column names above it.`;
    return { problem: best.hasKey ? columns.problem : `${header} ${columns.problem}` };
  }
  const { keys, value, ttl, expiresAt } = columns;
  const usedNames = [...keys, value, ttl, expiresAt];
  const duplicateName = usedNames.find((name) => name !== undefined && names.indexOf(name) < names.lastIndexOf(name));
  if (duplicateName !== undefined)
    return { problem: `There are two columns ${formatQuotedNames([duplicateName])}. Rename one of them.` };
  const { line: headerLine } = best.header;
  return {
    separator: best.separator,
    isPadded: best.isPadded,
    names: numberRepeatedNames(names),
    columns,
    headerLine,
    headerOffset: startOfLine(head, headerLine),
  };
}

/** A survey may ask "Why?" twice. The second column becomes "Why? 2", so that an object value keeps both. */
function numberRepeatedNames(names: readonly string[]): readonly string[] {
  const taken = new Set(names);
  return names.map((name, at) => {
    if (name === '' || names.indexOf(name) === at) return name;
    let number = 2;
    while (taken.has(`${name} ${number}`)) number++;
    taken.add(`${name} ${number}`);
    return `${name} ${number}`;
  });
}

/** The separator from a first line such as `sep=;`, which Excel understands. */
function separatorLine(head: string): string | undefined {
  return /^\s*"?sep=([^\r\n])"?[,;\t|]*[\r\n]/i.exec(head)?.[1];
}

async function trySeparator(
  head: string,
  isWhole: boolean,
  separator: string,
  key: string,
): Promise<DialectCandidate | undefined> {
  let rows = await parseHeadRows(head, isWhole, { separator, isPadded: false });
  let header = findHeader(rows, key);
  const isPadded = header !== undefined && hasSpacesAfterSeparators(header.cells);
  if (isPadded) {
    rows = await parseHeadRows(head, isWhole, { separator, isPadded });
    header = findHeader(rows, key);
  }
  if (!header) return undefined;
  const { line, cells } = header;
  const below = rows.filter((row) => row.line > line && nonEmptyCount(row.cells) > 0);
  const rowsOfHeaderWidth = below.filter((row) => row.cells.length === cells.length);
  const matchingWidthShare = rowsOfHeaderWidth.length / Math.max(1, below.length);
  return { separator, isPadded, header, below, hasKey: hasKeyColumn(cells, key), matchingWidthShare };
}

async function parseHeadRows(head: string, isWhole: boolean, dialect: Dialect): Promise<readonly CsvRecord[]> {
  const rows: CsvRecord[] = [];
  for await (const row of parseCsvRecords([head], dialect)) rows.push(row);
  // The last row may be incomplete.
  return isWhole ? rows : rows.slice(0, -1);
}

/**
 * Finds the header: the first row with several cells, or a later row that contains the key column's
 * name, if only titles, notes and comments precede it.
 */
function findHeader(rows: readonly CsvRecord[], key: string): CsvRecord | undefined {
  const candidateRows = rows
    .slice(0, HEADER_ROW_MAX)
    .filter(({ cells }) => nonEmptyCount(cells) > 1 || isDataFrameHeader(cells));
  const rowWithKeyColumn = candidateRows.find(({ cells }, at) => {
    const isTitleOrComment = (earlierRow: CsvRecord) =>
      earlierRow.cells[0]?.startsWith('#') || nonEmptyCount(earlierRow.cells) < nonEmptyCount(cells);
    return hasKeyColumn(cells, key) && candidateRows.slice(0, at).every(isTitleOrComment);
  });
  return rowWithKeyColumn ?? candidateRows[0];
}

function nonEmptyCount(cells: readonly string[]): number {
  return cells.filter((cell) => cell.trim() !== '').length;
}

/** Detects the header of a data frame: pandas and R save the row names in an unnamed first column. */
function isDataFrameHeader([first, ...others]: readonly string[]): boolean {
  return first?.trim() === '' && others.length > 0 && others.every((cell) => cell.trim() !== '');
}

function hasKeyColumn(cells: readonly string[], key: string): boolean {
  return cells.some((cell) => cell.trim().toLowerCase() === key.toLowerCase());
}

function hasSpacesAfterSeparators(cells: readonly string[]): boolean {
  return cells.slice(1).every((cell) => cell === '' || cell.startsWith(' '));
}

/**
 * The trimmed column names. An unnamed column gets a generated name if it has data. Otherwise its name
 * is '', and it is dropped if no named column follows it.
 */
function columnNames({ header, below }: DialectCandidate): readonly string[] {
  const names = header.cells.map((cell, at) => {
    const name = cell.trim().replaceAll(/\s+/g, ' ');
    const isUsed = name !== '' || below.some(({ cells }) => (cells[at] ?? '').trim() !== '');
    return isUsed ? name || `column ${at + 1}` : '';
  });
  return names.slice(0, names.findLastIndex(Boolean) + 1);
}

function noTableMessage(head: string, separator: string | undefined): string {
  const [first = ''] = head.trim().split(/[\r\n]/, 1);
  const shown = JSON.stringify(first.length > 60 ? `${first.slice(0, 60)}...` : first);
  if (/^"[^"]*[,;\t|][^"]*"$/.test(first))
    return `Each line is one cell in quotes, such as ${shown}. A spreadsheet may have saved it without splitting the columns. Import the original file.`;
  const expected = separator === undefined ? 'commas, semicolons, tabs or |' : JSON.stringify(separator);
  return `The file begins with ${shown}. That is neither JSON nor a CSV header with ${expected} between the names. Convert the file, or name its separator with --separator.`;
}
