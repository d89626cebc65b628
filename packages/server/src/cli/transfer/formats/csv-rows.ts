// Converts the rows of a CSV file into the keys, values and TTLs that `meridian import` writes.

import { plural } from '@meridian/client/reports/figures';
import { formatQuotedNames, isInObjectValue, KEY_PART_SEPARATOR } from '../columns.ts';
import { skipCharacters } from '../lines.ts';
import { buildImportRow, type ParsedRow, type ReadRow } from '../row.ts';
import { parseRowTtl } from '../row-ttl.ts';
import { textValue } from '../stores/store-row.ts';
import { detectJsonBoolean, detectJsonStructure, isNumber } from './cells.ts';
import { type ColumnKind, detectColumnKinds } from './column-kinds.ts';
import { type CsvRecord, parseCsvRecords } from './csv-records.ts';
import type { Table } from './csv-table.ts';
import type { ReadText } from './file-text.ts';
import type { FormatFlags, Notify } from './read-rows.ts';

interface CsvFile {
  readonly name: string;
  readonly readText: ReadText;
  readonly table: Table;
}

/** How cells become JSON. Without `detectTypes`, numbers, `true` and `false` stay text. */
interface Typing {
  readonly kinds: readonly ColumnKind[] | undefined;
  readonly detectTypes: boolean;
}

export async function* readCsvRows(
  file: CsvFile,
  { prefix = '', detectTypes = false }: FormatFlags,
  notify: Notify,
): AsyncGenerator<ReadRow, void, void> {
  const { table } = file;
  // The kinds take another pass over the file, so they are detected only if they matter.
  const detectKinds = () => detectColumnKinds(readRecords(file), table.separator);
  let kinds = detectTypes ? await detectKinds() : undefined;
  for (const notice of [table.columns.warning, describeTable(file, detectTypes), commaWarning(table, kinds)])
    if (notice !== undefined) await notify(notice);
  for await (const record of readRecords(file)) {
    const { line, cells, raw } = record;
    if (!kinds && table.columns.value === undefined && cells.some(detectJsonStructure)) kinds = await detectKinds();
    const row = toImportRow(record, table, prefix, { kinds, detectTypes });
    yield 'problem' in row ? { ...row, line, text: raw?.trimEnd() ?? cells.join(table.separator) } : { ...row, line };
  }
}

/** Reads the rows below a table's header. Skips blank rows, and the repeated headers of concatenated files. */
async function* readRecords({ readText, table }: CsvFile): AsyncGenerator<CsvRecord, void, void> {
  let header: string | undefined;
  for await (const record of parseCsvRecords(skipCharacters(readText(), table.headerOffset), table, table.headerLine)) {
    const text = record.cells.join(table.separator);
    header ??= text;
    if (record.problem !== undefined || (text !== header && !isBlank(record, table))) yield record;
  }
}

/** The line of dashes that Markdown and psql put below a header also counts as blank. */
function isBlank({ line, cells }: CsvRecord, table: Table): boolean {
  const isLineOfDashes = line === table.headerLine + 1 && cells.every((cell) => /^\s*([-:+]{3,}\s*)?$/.test(cell));
  return isLineOfDashes || cells.every((cell) => cell.trim() === '');
}

function toImportRow(record: CsvRecord, table: Table, prefix: string, typing: Typing): ParsedRow {
  const problem = record.problem ?? validateCells(record.cells, table);
  if (problem !== undefined) return { problem };
  const { names, columns } = table;
  const cellOf = (name: string) => record.cells[names.indexOf(name)] ?? '';
  // Spaces around a key are hard to see in a spreadsheet, and make the key hard to find.
  const parts = columns.keys.map((name) => cellOf(name).trim());
  if (parts.includes(''))
    return { problem: `The key is missing: the cell in "${columns.keys[parts.indexOf('')]}" is empty.` };
  const key = parts.join(KEY_PART_SEPARATOR);
  const ttlFields = parseRowTtl(columns.ttl && cellOf(columns.ttl), columns.expiresAt && cellOf(columns.expiresAt));
  if ('problem' in ttlFields) return ttlFields;
  if (columns.value === undefined)
    return buildImportRow(prefix + key, { json: cellsToJsonObject(record.cells, table, typing) }, ttlFields);
  const cell = cellOf(columns.value);
  // Each key has its own value, so the other cells of the column do not decide whether this one is JSON.
  const json = detectJsonStructure(cell) ?? cellToJson(cell, names.indexOf(columns.value), typing);
  return buildImportRow(prefix + key, json === undefined ? textValue(cell) : { json }, ttlFields);
}

function validateCells(cells: readonly string[], { names, separator }: Table): string | undefined {
  if (cells.some((cell) => cell.includes('\0'))) return 'The row contains NUL bytes. Remove them.';
  if (cells.length < names.length)
    return `The row has ${plural(cells.length, 'cell')}, but the header has ${names.length}. Add the missing cells. If a cell contains a line break, put that cell in quotes.`;
  const extraCellIndex = cells.findIndex((cell, at) => !names[at] && cell.trim() !== '');
  return extraCellIndex < 0
    ? undefined
    : `The header has no column for cell ${extraCellIndex + 1}. If a cell contains ${JSON.stringify(separator)}, put that cell in quotes.`;
}

function cellsToJsonObject(cells: readonly string[], { names, columns }: Table, typing: Typing): string {
  const fields = names.flatMap((name, at) => {
    if (name === '' || !isInObjectValue(name, columns.keys)) return [];
    const cell = cells[at] ?? '';
    return `${JSON.stringify(name)}:${cellToJson(cell, at, typing) ?? JSON.stringify(cell)}`;
  });
  return `{${fields.join(',')}}`;
}

/** The cell as JSON text, or `undefined` if it stays a string. */
function cellToJson(cell: string, column: number, { kinds, detectTypes }: Typing): string | undefined {
  if (kinds?.[column] === 'json') return detectJsonStructure(cell);
  if (!detectTypes) return undefined;
  return detectJsonBoolean(cell) ?? (kinds?.[column] === 'numbers' && isNumber(cell) ? cell : undefined);
}

function describeTable({ name, table: { separator, columns, names } }: CsvFile, detectTypes: boolean): string {
  const others = names.filter((other) => other !== '' && isInObjectValue(other, columns.keys));
  const value =
    columns.value === undefined ? `an object of ${formatQuotedNames(others)}` : formatQuotedNames([columns.value]);
  const cells = detectTypes ? '' : ' Cells stay text; --detect-types converts numbers, true and false.';
  return `${name} is read as CSV with the separator ${JSON.stringify(separator)}. Key: ${formatQuotedNames(columns.keys)}. Value: ${value}.${cells}`;
}

function commaWarning({ names, columns }: Table, kinds: readonly ColumnKind[] = []): string | undefined {
  const isInValue = (name: string) =>
    columns.value === undefined ? isInObjectValue(name, columns.keys) : name === columns.value;
  const ambiguousColumns = names.filter((name, at) => kinds[at] === 'commas' && isInValue(name));
  if (ambiguousColumns.length === 0) return undefined;
  return `The numbers in ${formatQuotedNames(ambiguousColumns)} stay text, because a comma or a dot in them may mark either decimals or thousands. To store numbers, write them as in 1234.5.`;
}
