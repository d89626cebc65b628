// Converts a row of `meridian import` into a `put` operation for a batch request. For example, the row
// `{"key":"a","value":1}` becomes `{"op":"put","key":"a","value":1}`. The operation is built from the row's text where
// possible, because parsing and serializing a value could alter it, such as by rounding a large number.

import { textOf } from '@meridian/client/arguments/values';
import { parseExact } from '@meridian/client/exact-json';
import { parseJson } from '@meridian/client/json/parse-json';
import { printable } from '../output/printable.ts';
import { CLOUDFLARE_FIELDS, cloudflareFields } from './cloudflare-row.ts';
import { type ColumnFlags, resolveColumns } from './columns.ts';
import { INVALID_ROW, isFailedRow } from './failed-row.ts';
import { parseRowTtl, type RowTtl } from './row-ttl.ts';
import { rawFields } from './value-texts.ts';

/** A validated row. `operation` is the batch operation as JSON text, with the value exactly as it was written. */
export interface ImportRow {
  readonly key: string;
  readonly operation: string;
  /** The operations for the key's other concurrent values, which lose to that of `operation`. */
  readonly siblings?: readonly string[];
  /** What the row loses. The import prints each distinct warning once. */
  readonly warning?: string | undefined;
}

export type ParsedRow = ImportRow | { readonly problem: string };

/** The position of a row in the input. */
export interface InputPosition {
  /** Counted from 1. */
  readonly line: number;
  /** The index in a JSON array, counted from 1. */
  readonly item?: number;
}

export interface BadRow extends InputPosition {
  readonly problem: string;
  readonly text: string | undefined;
}

export type ReadRow = (InputPosition & ImportRow) | BadRow;

const FIELDS = new Set(['key', 'value', 'ttl', 'expiresAt', 'encoding', 'contentType']);
/** Fields that `list --json` and `get --json` add. An import accepts them, and ignores all but `siblings`. */
const RESPONSE_FIELDS = new Set([
  'context',
  'time',
  'region',
  'conflict',
  'conflicts',
  'overruled',
  'siblings',
  'etag',
  'receipt',
  'version',
]);

/** The media type that `meridian put` assigns to text. */
const TEXT_TYPE = 'text/plain;charset=utf-8';
const BAD_SIBLINGS = '"siblings" must list the values of the key, such as [{"value":1},{"value":2}].';
const NO_VALUE = 'The row has no "value". To use an object of its other fields as the value, add --value all.';

/**
 * Parses `{"key","value","ttl"?,"expiresAt"?,"encoding"?,"contentType"?,"siblings"?}`, or an object with the key and
 * value in the fields that `flags` name. The server validates the key length, the TTL, and base64.
 */
export function parseRow(text: string, prefix: string, flags: ColumnFlags = {}): ParsedRow {
  let row: unknown;
  try {
    row = parseJson(text);
  } catch (error) {
    return { problem: jsonProblem(text, error as Error) };
  }
  if (typeof row !== 'object' || row === null || Array.isArray(row))
    return { problem: 'The row is not a JSON object such as {"key":"a","value":1}.' };
  if (isFailedRow(row, flags)) {
    // The input is an earlier import's file of failed rows, where `row.row` is the text of the row that failed. Unless
    // that row was invalid, it was saved with the prefix already added to its key.
    if (row.code !== INVALID_ROW) return parseRow(row.row, '');
    return row.row.startsWith('{') ? parseRow(row.row, prefix, flags) : { problem: row.detail };
  }
  const { key } = row as { key?: unknown };
  if (flags.key !== undefined || flags.value !== undefined || typeof key !== 'string')
    return parseRowWithCustomFields(text, prefix, flags);
  if (!Object.hasOwn(row, 'value')) return { problem: NO_VALUE };
  const extraFields = Object.keys(row).filter((field) => !FIELDS.has(field));
  if (
    extraFields.length > 0 &&
    Object.keys(row).every((field) => /^(?:key|value)$/.test(field) || CLOUDFLARE_FIELDS.has(field))
  )
    return parseCloudflareRow(prefix + key, row);
  const unknownField = extraFields.find((field) => !RESPONSE_FIELDS.has(field));
  if (unknownField !== undefined)
    return {
      problem: `The row has an unknown field ${JSON.stringify(unknownField)}. Remove it, or move it into "value".`,
    };
  if ('siblings' in row && row.siblings !== null) return parseRowWithSiblings(key, row, text, prefix);
  const { ttl, expiresAt } = row as RowTtl;
  const ttlFields = parseRowTtl(ttl, expiresAt);
  if ('problem' in ttlFields) return ttlFields;
  const isAcceptedAsIs = extraFields.length === 0 && ttlFields.ttl === ttl && ttlFields.expiresAt === expiresAt;
  return { key: prefix + key, operation: toOperation(row as Record<string, unknown>, isAcceptedAsIs, text, prefix) };
}

/** `siblings` lists all values of the key. The first repeats the row's own value, which counts instead of it. */
function parseRowWithSiblings(
  key: string,
  row: { readonly siblings: unknown },
  text: string,
  prefix: string,
): ParsedRow {
  const { siblings } = row;
  if (!Array.isArray(siblings) || siblings.some((one) => one?.value === undefined)) return { problem: BAD_SIBLINGS };
  const [, ...otherTexts] = rawFields(rawFields(text, 1, 'siblings')[0] ?? '', 2, 'value');
  const texts = [rawFields(text, 1, 'value')[0], ...otherTexts];
  const operations: string[] = [];
  for (const [at, { ttl, expiresAt, encoding, contentType }] of [row, ...siblings.slice(1)].entries()) {
    const fields = JSON.stringify({ key, ttl, expiresAt, encoding, contentType });
    const value = texts[at];
    if (value === undefined) return { problem: BAD_SIBLINGS };
    const parsed = parseRow(`${fields.slice(0, -1)},"value":${value.trim()}}`, prefix);
    if ('problem' in parsed) return parsed;
    operations.push(parsed.operation);
  }
  return { key: prefix + key, operation: operations[0] as string, siblings: operations.slice(1) };
}

function parseCloudflareRow(key: string, row: object): ParsedRow {
  const result = cloudflareFields(row);
  if ('problem' in result) return result;
  return { key, operation: JSON.stringify({ op: 'put', key, ...result.fields }), warning: result.warning };
}

function jsonProblem(text: string, { message }: Error): string {
  if (/^\s*\{\s*'/.test(text)) return 'The row is not JSON. JSON needs double quotes around names and strings.';
  return `The row is not JSON: ${printable(message).replaceAll(/\s+/g, ' ')}.`;
}

/** Builds a row from an object with custom field names. */
function parseRowWithCustomFields(text: string, prefix: string, flags: ColumnFlags): ParsedRow {
  const fields = parseExact(text) as Readonly<Record<string, unknown>>;
  const columns = resolveColumns(Object.keys(fields), flags);
  if ('problem' in columns) return columns;
  const { [columns.key]: key, ...others } = fields;
  const keyText = typeof key === 'string' ? key : JSON.stringify(key);
  if (typeof key !== 'string' && !/^-?\d/.test(keyText))
    return { problem: `The key in "${columns.key}" must be a string or a number.` };
  if (columns.value === undefined && flags.key === undefined && flags.value === undefined) return { problem: NO_VALUE };
  const ttlFields = parseRowTtl(columns.ttl && others[columns.ttl], columns.expiresAt && others[columns.expiresAt]);
  if ('problem' in ttlFields) return ttlFields;
  const value = JSON.stringify(columns.value === undefined ? others : others[columns.value]);
  const row = buildImportRow(prefix + keyText, { json: value }, ttlFields);
  return columns.warning === undefined ? row : { ...row, warning: columns.warning };
}

/** A row with a JSON value, or with text. */
export function buildImportRow(
  key: string,
  value: { readonly json: string } | { readonly text: string },
  ttlFields: RowTtl,
): ImportRow {
  const content =
    'json' in value ? `"value":${value.json}` : JSON.stringify(textContent(value.text, TEXT_TYPE)).slice(1, -1);
  const fields = JSON.stringify(ttlFields).slice(1, -1);
  return { key, operation: `${OPERATION_START}"key":${JSON.stringify(key)},${content}${fields && `,${fields}`}}` };
}

/** The fields of an operation that stores text. Uses base64, because escapes could make a text too long for a batch. */
function textContent(text: string, contentType: string): object {
  return { value: Buffer.from(text).toString('base64'), encoding: 'base64', contentType };
}

/**
 * Converts a JSON row to a batch operation, reusing the row's text where possible. `isAcceptedAsIs` means that the node
 * accepts the row's fields unchanged. `textOf` returns the value if it is plain text rather than JSON or binary.
 */
function toOperation(
  row: Readonly<Record<string, unknown>>,
  isAcceptedAsIs: boolean,
  text: string,
  prefix: string,
): string {
  if (!isAcceptedAsIs || textOf(row) !== undefined) return rebuiltOperation(row, text, prefix);
  return prefix === '' ? operationWithoutPrefix(text) : operationWithPrefix(row, text, prefix);
}

/**
 * Rebuilds the operation, for text rows and rows that `get` or `list` printed. The causal context is
 * omitted, because an import replaces any existing value.
 */
function rebuiltOperation(row: Readonly<Record<string, unknown>>, text: string, prefix: string): string {
  const { value, encoding, contentType, expiresAt, ...rest } = parseExact(text) as Record<string, unknown>;
  const textValue = textOf(row);
  // Text with an unpaired surrogate is sent unchanged, so that the node rejects it. Encoding it as base64 would alter it.
  const content = textValue?.isWellFormed()
    ? textContent(textValue, String(contentType))
    : { value, encoding, contentType };
  return JSON.stringify({ op: 'put', key: prefix + String(row.key), ...content, ...parseRowTtl(rest.ttl, expiresAt) });
}

const OPERATION_START = '{"op":"put",';

/** The text of the row with `"op"` added, so that the value keeps its exact text. */
function operationWithoutPrefix(text: string): string {
  return OPERATION_START + text.trimStart().slice(1);
}

/** The operation as a row that `import` reads. Its key includes the prefix. */
export function formatImportRow({ operation, siblings = [] }: ImportRow): string {
  const asRow = (one: string): string => `{${one.slice(OPERATION_START.length)}`;
  if (siblings.length === 0) return asRow(operation);
  return `${asRow(operation).slice(0, -1)},"siblings":[${[operation, ...siblings].map(asRow).join(',')}]}`;
}

/**
 * The row's operation, with the prefix added to the key. If the key comes first, as `export` writes it, the rest of
 * the text stays unchanged. Other rows are re-serialized.
 */
function operationWithPrefix(row: Record<string, unknown>, text: string, prefix: string): string {
  const start = /^\s*\{\s*"key"\s*:\s*("(?:[^"\\]|\\.)*")/.exec(text);
  const rest = start?.[0] === undefined ? undefined : text.slice(start[0].length);
  // In JSON, a second "key" later in the row would win over the first. Its letters may be written as escapes.
  if (rest !== undefined && !/"key"|\\u00(?:6b|65|79)/i.test(rest))
    return `${OPERATION_START}"key":${JSON.stringify(prefix + row.key)}${rest}`;
  return JSON.stringify({ op: 'put', ...(parseExact(text) as object), key: prefix + row.key });
}
