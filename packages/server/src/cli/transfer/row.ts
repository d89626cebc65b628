// Converts a row of `meridian import` into a `put` operation for a batch request. For example, the row
// `{"key":"a","value":1}` becomes `{"op":"put","key":"a","value":1}`. The operation is built from the row's text where
// possible, because parsing and serializing a value could alter it, such as by rounding a large number.

import { textOf } from '@meridian/client/arguments/values';
import { parseExact } from '@meridian/client/exact-json';
import { parseJson } from '@meridian/client/json/parse-json';
import { printable } from '../output/printable.ts';
import { type ColumnFlags, keyOfFields, resolveColumns, valueFields } from './columns.ts';
import { INVALID_ROW, isFailedRow } from './failed-row.ts';
import { parseRowTtl, type RowTtl } from './row-ttl.ts';
import {
  type Fields,
  RowProblem,
  type RowValue,
  type StoreFlags,
  type StoreName,
  textValue,
} from './stores/store-row.ts';
import { STORES } from './stores/stores.ts';
import { rawFields } from './value-texts.ts';

/** A validated row. `operation` is the batch operation as JSON text, with the value exactly as it was written. */
export interface ImportRow {
  readonly key: string;
  readonly operation: string;
  /** The operations for the key's other concurrent values, which lose to that of `operation`. */
  readonly siblings?: readonly string[];
  /** What the row loses. The import prints each distinct warning once. */
  readonly warning?: string | undefined;
  /** For an item of DynamoDB, whether it has a number in the attribute that `--ttl-attribute` names. */
  readonly hasTtlAttribute?: boolean | undefined;
}

export type ParsedRow = ImportRow | Pick<BadRow, 'problem' | 'text' | 'format'>;

/** The position of a row in the input. */
export interface InputPosition {
  /** Set if the import has several files. */
  readonly file?: string;
  /** Counted from 1. Unknown for the rows inside a response of DynamoDB or etcd. */
  readonly line?: number | undefined;
  /** The index in a JSON array, counted from 1. */
  readonly item?: number | undefined;
}

export interface BadRow extends InputPosition {
  readonly problem: string;
  readonly text?: string | undefined;
  /** The store whose format the text has. */
  readonly format?: StoreName | undefined;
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

const BAD_SIBLINGS = '"siblings" must list the values of the key, such as [{"value":1},{"value":2}].';
const NO_VALUE = 'The row has no "value". To use an object of its other fields as the value, add --value all.';

/**
 * Parses `{"key","value","ttl"?,"expiresAt"?,"encoding"?,"contentType"?,"siblings"?}`, or an object with the key and
 * value in the fields that `flags` name, or a row of `store`. The server validates
 * the key length, the TTL, and base64.
 */
export function parseRow(text: string, prefix: string, flags: StoreFlags = {}, store?: StoreName): ParsedRow {
  let row: unknown;
  try {
    row = parseJson(text);
  } catch (error) {
    return { problem: jsonProblem(text, error as Error) };
  }
  if (typeof row !== 'object' || row === null || Array.isArray(row))
    return { problem: 'The row is not a JSON object such as {"key":"a","value":1}.' };
  if (store !== undefined) return parseStoreRow(text, prefix, flags, store);
  if (isFailedRow(row, flags)) {
    // The input is an earlier import's file of failed rows, where `row.row` is the text of the row that failed. Unless
    // that row was invalid, it was saved with the prefix already added to its key.
    if (row.code !== INVALID_ROW) return parseRow(row.row, '');
    if (!row.row.startsWith('{') || (row.format !== undefined && !Object.hasOwn(STORES, row.format)))
      return { problem: row.detail };
    const retried = parseRow(row.row, prefix, flags, row.format);
    return 'problem' in retried ? { ...retried, text: row.row, format: row.format } : retried;
  }
  const { key } = row as { key?: unknown };
  if (flags.key !== undefined || flags.value !== undefined || typeof key !== 'string')
    return parseRowWithCustomFields(text, prefix, flags);
  if (!Object.hasOwn(row, 'value')) return { problem: NO_VALUE };
  const extraFields = Object.keys(row).filter((field) => !FIELDS.has(field));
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

function parseStoreRow(text: string, prefix: string, flags: StoreFlags, store: StoreName): ParsedRow {
  try {
    const { key, value, expiry, ...remarks } = STORES[store].decode(parseExact(text) as Fields, flags);
    return { ...buildImportRow(prefix + key, value, expiry), ...remarks };
  } catch (error) {
    if (error instanceof RowProblem) return { problem: error.message };
    throw error;
  }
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
  const key = keyOfFields(fields, columns.keys);
  if (typeof key !== 'string') return key;
  if (columns.value === undefined && flags.key === undefined && flags.value === undefined) return { problem: NO_VALUE };
  const ttlFields = parseRowTtl(columns.ttl && fields[columns.ttl], columns.expiresAt && fields[columns.expiresAt]);
  if ('problem' in ttlFields) return ttlFields;
  const value = JSON.stringify(columns.value === undefined ? valueFields(fields, columns.keys) : fields[columns.value]);
  const row = buildImportRow(prefix + key, { json: value }, ttlFields);
  return columns.warning === undefined ? row : { ...row, warning: columns.warning };
}

export function buildImportRow(key: string, value: RowValue, ttlFields: RowTtl): ImportRow {
  const content = contentFields(value);
  const fields = JSON.stringify(ttlFields).slice(1, -1);
  return { key, operation: `${OPERATION_START}"key":${JSON.stringify(key)},${content}${fields && `,${fields}`}}` };
}

function contentFields(value: RowValue): string {
  if ('json' in value) return `"value":${value.json}`;
  return `"value":"${value.base64}","encoding":"base64","contentType":${JSON.stringify(value.contentType)}`;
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
  const [key, plainText, ttlFields] = [prefix + String(row.key), textOf(row), parseRowTtl(rest.ttl, expiresAt)];
  // Text with an unpaired surrogate is sent unchanged, so that the node rejects it. Encoding it as base64 would alter it.
  if (plainText?.isWellFormed())
    return buildImportRow(key, textValue(plainText, String(contentType)), ttlFields as RowTtl).operation;
  return JSON.stringify({ op: 'put', key, value, encoding, contentType, ...ttlFields });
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
