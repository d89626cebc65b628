// Converts the rows of a CSV file into the keys, values and TTLs that `meridian import` writes.

import { plural } from '@meridian/client/reports/figures';
import { skipCharacters } from '../lines.ts';
import { buildImportRow, type ParsedRow, type ReadRow } from '../row.ts';
import { parseRowTtl } from '../row-ttl.ts';
import { detectJsonBoolean, detectJsonStructure, isNumber } from './cells.ts';
import { type CsvRecord, parseCsvRecords } from './csv-records.ts';
import type { Table } from './csv-table.ts';
import { findInvalidTextProblem } from './unreadable.ts';

/**
 * For each column, whether its numbers are converted to JSON numbers. `undefined` turns type detection off: numbers,
 * `true` and `false` then stay text. A cell that holds a JSON object or array is stored as JSON in either case.
 */
type NumericColumns = readonly boolean[] | undefined;

/** Reads the rows below a table's header. Skips blank rows, and the repeated headers of concatenated files. */
export async function* readCsvRows(
  pieces: AsyncIterable<string>,
  table: Table,
  prefix: string,
  numbers: NumericColumns,
): AsyncGenerator<ReadRow, void, void> {
  let header: string | undefined;
  for await (const record of parseCsvRecords(skipCharacters(pieces, table.headerOffset), table, table.headerLine)) {
    const text = record.cells.join(table.separator);
    header ??= text;
    if (record.problem === undefined && (text === header || isBlank(record, table))) continue;
    const row = toImportRow(record, table, prefix, numbers);
    yield {
      ...row,
      line: record.line,
      ...('problem' in row ? { text: record.raw?.trimEnd() ?? text } : {}),
    } as ReadRow;
  }
}

/** The line of dashes that Markdown and psql put below a header also counts as blank. */
function isBlank({ line, cells }: CsvRecord, table: Table): boolean {
  const isLineOfDashes = line === table.headerLine + 1 && cells.every((cell) => /^\s*([-:+]{3,}\s*)?$/.test(cell));
  return isLineOfDashes || cells.every((cell) => cell.trim() === '');
}

function toImportRow(record: CsvRecord, table: Table, prefix: string, numbers: NumericColumns): ParsedRow {
  const problem = record.problem ?? validateCells(record.cells, table);
  if (problem !== undefined) return { problem };
  const { names, columns } = table;
  const cellOf = (name: string) => record.cells[names.indexOf(name)] ?? '';
  // Spaces around a key are hard to see in a spreadsheet, and make the key hard to find.
  const key = cellOf(columns.key).trim();
  if (key === '') return { problem: `The key is missing: the cell in "${columns.key}" is empty.` };
  const ttlFields = parseRowTtl(columns.ttl && cellOf(columns.ttl), columns.expiresAt && cellOf(columns.expiresAt));
  if ('problem' in ttlFields) return ttlFields;
  if (columns.value === undefined)
    return buildImportRow(prefix + key, { json: cellsToJsonObject(record.cells, table, numbers) }, ttlFields);
  const cell = cellOf(columns.value);
  const json = cellToJson(cell, names.indexOf(columns.value), numbers);
  return buildImportRow(prefix + key, json === undefined ? { text: cell } : { json }, ttlFields);
}

function validateCells(cells: readonly string[], { names, separator }: Table): string | undefined {
  const unreadable = cells.map(findInvalidTextProblem).find((problem) => problem !== undefined);
  if (unreadable !== undefined) return unreadable;
  if (cells.length < names.length)
    return `The row has ${plural(cells.length, 'cell')}, but the header has ${names.length}. Add the missing cells. If a cell contains a line break, put that cell in quotes.`;
  const extraCellIndex = cells.findIndex((cell, at) => !names[at] && cell.trim() !== '');
  return extraCellIndex < 0
    ? undefined
    : `The header has no column for cell ${extraCellIndex + 1}. If a cell contains ${JSON.stringify(separator)}, put that cell in quotes.`;
}

/** A JSON object of all cells except the key. */
function cellsToJsonObject(cells: readonly string[], { names, columns }: Table, numbers: NumericColumns): string {
  const fields = names.flatMap((name, at) => {
    if (name === '' || name === columns.key) return [];
    const cell = cells[at] ?? '';
    return `${JSON.stringify(name)}:${cellToJson(cell, at, numbers) ?? JSON.stringify(cell)}`;
  });
  return `{${fields.join(',')}}`;
}

/** The cell as JSON text, or `undefined` if it stays a string. */
function cellToJson(cell: string, column: number, numbers: NumericColumns): string | undefined {
  const structure = detectJsonStructure(cell);
  if (structure !== undefined || !numbers) return structure;
  return detectJsonBoolean(cell) ?? (numbers[column] !== false && isNumber(cell) ? cell : undefined);
}
