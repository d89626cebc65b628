// `meridian import` saves the rows that it could not write in a failed-rows file. This recognizes the lines of such a
// file, so that the file can itself be imported.

import type { ColumnFlags } from './columns.ts';
import type { StoreName } from './stores/store-row.ts';

/** One line of the failed-rows file that an earlier import wrote. */
interface FailedRow {
  /** The store whose format an invalid row has. */
  readonly format?: StoreName;
  readonly code: string;
  readonly detail: string;
  readonly row: string;
}

/** The error code of rows that could not be parsed. Their text is kept as it was in the original file. */
export const INVALID_ROW = 'INVALID_ROW';
const FIELDS = new Set(['file', 'line', 'item', 'format', 'code', 'detail', 'row']);

/**
 * Whether an input object is a line of a failed-rows file, whose `row` holds the row to import again. It is treated as
 * ordinary data if `--key` names one of that format's fields.
 */
export function isFailedRow(object: object, { key }: ColumnFlags = {}): object is FailedRow {
  const { row, code } = object as Partial<FailedRow>;
  if (typeof row !== 'string' || key?.some((name) => FIELDS.has(name))) return false;
  return Object.keys(object).every((field) => FIELDS.has(field)) && (code === INVALID_ROW || row.startsWith('{"key":'));
}
