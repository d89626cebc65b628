// Decodes a document of `mongoexport`, in relaxed or canonical Extended JSON.
// https://www.mongodb.com/docs/manual/reference/mongodb-extended-json/

import { splitDocument } from './document.ts';
import {
  type Fields,
  isBase64,
  isFields,
  mapFields,
  numberOf,
  parseDecimal,
  type StoreFlags,
  type StoreRow,
} from './store-row.ts';

const ID = '_id';
const UUID_SUBTYPE = 4;

const string = (content: unknown): unknown => (typeof content === 'string' ? content : undefined);

/** Each returns `undefined` for content that plain JSON cannot express, such as NaN. */
const WRAPPERS = new Map<string, (content: unknown) => unknown>([
  ['$oid', string],
  ['$uuid', string],
  ['$symbol', string],
  ['$numberInt', parseDecimal],
  ['$numberLong', parseDecimal],
  ['$numberDouble', parseDecimal],
  ['$numberDecimal', parseDecimal],
  ['$date', decodeDate],
  ['$binary', decodeBinary],
]);

/** An export with `--fields` may lack `_id`. The value in one of Meridian's own rows may look like a wrapper. */
export function isMongoDbRow(row: Fields): boolean {
  const isWrapper = (value: unknown): boolean => isFields(value) && WRAPPERS.has(Object.keys(value).join());
  return ID in row || (!('key' in row && 'value' in row) && Object.values(row).some(isWrapper));
}

/** @throws RowProblem */
export function decodeMongoDbRow(row: Fields, flags: StoreFlags): StoreRow {
  return { ...splitDocument(mapFields(row, decode), { ...flags, key: flags.key ?? [ID] }), expiry: {} };
}

/** A value without a plain form, such as a regular expression, keeps its wrapper. */
function decode(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(decode);
  if (!isFields(value)) return value;
  const [name = '', other] = Object.keys(value);
  return (other === undefined ? WRAPPERS.get(name)?.(value[name]) : undefined) ?? mapFields(value, decode);
}

/** The relaxed form has a timestamp, and the canonical form has milliseconds. Both give the same text. */
function decodeDate(content: unknown): string | undefined {
  const date = new Date(typeof content === 'string' ? content : (numberOf(decode(content)) ?? Number.NaN));
  return Number.isNaN(date.getTime()) ? undefined : date.toISOString();
}

/** JSON has no bytes, so they stay in base64. A UUID gets its usual text. */
function decodeBinary(content: unknown): string | undefined {
  if (!isFields(content) || !isBase64(content.base64)) return undefined;
  if (Number(content.subType) !== UUID_SUBTYPE) return content.base64;
  const digits = Buffer.from(content.base64, 'base64').toString('hex');
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
