// Detects whether the input of `meridian import` is newline-delimited JSON, other JSON, or CSV.

import { parseObject } from '../../input/json-object.ts';
import { formatQuotedNames } from '../columns.ts';
import { isFailedRow } from '../failed-row.ts';
import { type InputFile, jqCommand } from './jq-command.ts';

export type Format = 'json lines' | 'json values' | 'csv';

const LINES_CHECKED = 5;

/**
 * Detects the format from the start of a text. JSON starts with `{` or `[`, but so can a CSV header:
 * `[id],[name]`. `json values` are the elements of an array, or objects that span several lines.
 */
export function detectFormat(text: string): Format | { readonly problem: string } {
  if (/^\s*\[\s*($|[[{"\]\d-]|(true|false|null)\b)/.test(text)) return 'json values';
  const lines = text.split(/[\r\n]+/, LINES_CHECKED).map((line) => line.trim());
  const [first = '', ...laterLines] = lines.filter((line) => line !== '');
  const isNextAnObject = laterLines[0]?.startsWith('{') ?? true;
  if (first.startsWith('{')) return isNextAnObject || tryParseJsonObject(first) ? 'json lines' : 'json values';
  // If the following lines are JSON objects, the first line is an invalid row, not a header.
  if (first === '' || laterLines.some(tryParseJsonObject)) return 'json lines';
  if (!laterLines.some((line) => /^(\[\s*\{|[[{]$)/.test(line))) return 'csv';
  return {
    problem: `The first line, ${JSON.stringify(first.slice(0, 60))}, is not part of the JSON below it. Remove it.`,
  };
}

/** The object if the whole text is one JSON object, apart from a trailing comma, else `undefined`. */
export function tryParseJsonObject(text: string): Readonly<Record<string, unknown>> | undefined {
  return parseObject(text.replace(/,$/, ''));
}

/**
 * Suggests a conversion if the whole file is one JSON object without a `key` field. Its field names may be the keys, as
 * in `{"a":1,"b":2}`, or one field may hold the rows, as in `{"items":[...]}`.
 */
export function adviseOnSingleObject(text: string, file: InputFile): string | undefined {
  const object = tryParseJsonObject(text.trim());
  if (!object || isFailedRow(object) || Object.keys(object).some((field) => field.toLowerCase() === 'key'))
    return undefined;
  const list = Object.keys(object).find((field) => Array.isArray(object[field]));
  const rows = list === undefined ? 'to_entries[]' : `.[${JSON.stringify(list)}][]`;
  return (
    `The file is one JSON object without a field "key". Its fields are ${formatQuotedNames(Object.keys(object))}. ` +
    `${list === undefined ? 'If the field names are the keys, convert it' : `If the rows are in "${list}", convert it`}: ` +
    `${jqCommand(rows, file)}. If it is one row, name the field that holds its key with --key.`
  );
}
