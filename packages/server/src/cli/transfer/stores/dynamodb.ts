// Decodes an item of DynamoDB, in which each value is wrapped in its type: `{"name":{"S":"Tea"}}`.
// https://docs.aws.amazon.com/amazondynamodb/latest/APIReference/API_AttributeValue.html

import type { RowTtl } from '../row-ttl.ts';
import { splitDocument } from './document.ts';
import {
  type Fields,
  hasOnlyFields,
  isBase64,
  isFields,
  mapFields,
  NEVER_EXPIRES,
  numberOf,
  parseDecimal,
  RowProblem,
  type StoreFlags,
  type StoreRow,
} from './store-row.ts';

/** Returns `undefined` for content that the type cannot have. `name` is the attribute, for messages. */
type Unwrap = (content: unknown, name: string) => unknown;

const string: Unwrap = (content) => (typeof content === 'string' ? content : undefined);
/** JSON has no bytes, so they stay in base64. */
const binary: Unwrap = (content) => (isBase64(content) ? content : undefined);
const listOf =
  (unwrap: Unwrap): Unwrap =>
  (content, name) => {
    const list = Array.isArray(content) ? content.map((element) => unwrap(element, name)) : undefined;
    return list?.includes(undefined) ? undefined : list;
  };

const TYPES = new Map<string, Unwrap>([
  ['S', string],
  ['N', parseDecimal],
  ['B', binary],
  ['BOOL', (content) => (typeof content === 'boolean' ? content : undefined)],
  ['NULL', () => null],
  ['M', (content) => (isFields(content) ? mapFields(content, decodeAttribute) : undefined)],
  ['L', listOf(decodeAttribute)],
  ['SS', listOf(string)],
  ['NS', listOf(parseDecimal)],
  ['BS', listOf(binary)],
]);

const YEAR_MS = 365 * 86_400_000;
/** DynamoDB never deletes an item whose time is further in the past. */
const EXPIRED_MS_MAX = 5 * YEAR_MS;
/** Meridian's longest TTL. Applications write later times, such as 9999999999, to mean "never". */
const TTL_MS_MAX = 100 * YEAR_MS;

const UNUSABLE_TTL =
  'Some items never expire, because their TTL attribute is no number of seconds from 5 years ago to 100 years ahead.';

/** Whether this is an item, alone as in a scan, or inside a row of an export to S3. */
export function isDynamoDbRow(row: Fields): boolean {
  return isItem(row) || (hasOnlyFields(row, ['Item']) && isItem(row.Item)) || isChange(row);
}

/** @throws RowProblem */
export function decodeDynamoDbRow(row: Fields, flags: StoreFlags): StoreRow {
  if (isChange(row)) throw new RowProblem('The row is a change from an incremental export. Import a full export.');
  const item = hasOnlyFields(row, ['Item']) && isFields(row.Item) && !isItem(row) ? row.Item : row;
  const document = mapFields(item, decodeAttribute);
  if (flags.ttlAttribute === undefined) return { ...splitDocument(document, flags), expiry: {} };
  const seconds = numberOf(document[flags.ttlAttribute]);
  const expiry = expiryAt(seconds);
  const warning = expiry === NEVER_EXPIRES && flags.ttlAttribute in document ? UNUSABLE_TTL : undefined;
  return { ...splitDocument(document, flags), expiry, warning, hasTtlAttribute: seconds !== undefined };
}

/** As in DynamoDB, an item does not expire unless its TTL attribute is a number. */
function expiryAt(seconds: number | undefined): RowTtl {
  if (seconds === undefined) return NEVER_EXPIRES;
  const leftMs = seconds * 1_000 - Date.now();
  if (leftMs < -EXPIRED_MS_MAX || leftMs > TTL_MS_MAX) return NEVER_EXPIRES;
  return { expiresAt: new Date(seconds * 1_000).toISOString() };
}

function decodeAttribute(attribute: unknown, name: string): unknown {
  const type = typeOf(attribute);
  const value = type === undefined ? undefined : TYPES.get(type)?.((attribute as Fields)[type], name);
  if (value === undefined)
    throw new RowProblem(`${JSON.stringify(name)} is not a valid DynamoDB attribute, such as {"S":"a"} or {"N":"1"}.`);
  return value;
}

function typeOf(attribute: unknown): string | undefined {
  const [type = '', other] = isFields(attribute) ? Object.keys(attribute) : [];
  return other === undefined && TYPES.has(type) ? type : undefined;
}

/** Every item has a key, whose type is a string, a number or bytes. */
function isItem(item: unknown): boolean {
  const types = isFields(item) ? Object.values(item).map(typeOf) : [];
  return !types.includes(undefined) && types.some((type) => type === 'S' || type === 'N' || type === 'B');
}

function isChange(row: Fields): boolean {
  return 'Metadata' in row && isItem(row.Keys);
}
