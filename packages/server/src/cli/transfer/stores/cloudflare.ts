// Decodes a row of Cloudflare KV's bulk format: https://developers.cloudflare.com/api/kv/keys/methods/bulk-put/

import { BYTES_MEDIA } from '@meridian/core/base/media-types';
import type { RowTtl } from '../row-ttl.ts';
import {
  decodeBase64,
  type Fields,
  hasOnlyFields,
  NEVER_EXPIRES,
  numberOf,
  RowProblem,
  type StoreRow,
  textValue,
} from './store-row.ts';

const FIELDS = ['key', 'value', 'expiration', 'expiration_ttl', 'base64', 'metadata'];
/** The year 9999. A larger number is probably in milliseconds. */
const EXPIRATION_MAX = 253_402_300_799;
const NO_METADATA = 'The field "metadata" is not imported, because keys have no metadata in Meridian.';

/** A row with only a key and a value does not count, because it is also a row of Meridian. */
export function isCloudflareRow(row: Fields): boolean {
  return 'key' in row && 'value' in row && Object.keys(row).length > 2 && hasOnlyFields(row, FIELDS);
}

/** @throws RowProblem */
export function decodeCloudflareRow(row: Fields): StoreRow {
  const { key, value, base64 = null, metadata = null } = row;
  const unknownField = Object.keys(row).find((name) => !FIELDS.includes(name));
  if (unknownField !== undefined)
    throw new RowProblem(`The format of Cloudflare KV has no field ${JSON.stringify(unknownField)}.`);
  if (typeof key !== 'string') throw new RowProblem('In the format of Cloudflare KV, "key" must be a string.');
  if (typeof value !== 'string' || !value.isWellFormed())
    throw new RowProblem('In the format of Cloudflare KV, "value" must be a string of valid Unicode.');
  if (base64 !== null && typeof base64 !== 'boolean') throw new RowProblem('"base64" must be true or false.');
  return {
    key,
    value: base64
      ? { base64: decodeBase64('value', value).toString('base64'), contentType: BYTES_MEDIA }
      : textValue(value),
    expiry: expiryOf(row),
    warning: metadata === null ? undefined : NO_METADATA,
  };
}

function expiryOf({ expiration = null, expiration_ttl: ttl = null }: Fields): RowTtl {
  const seconds = expiration === null ? 0 : (numberOf(expiration) ?? -1);
  if (seconds < 0 || seconds > EXPIRATION_MAX)
    throw new RowProblem('"expiration" must be a number of seconds since 1970.');
  if (ttl !== null) {
    if ((numberOf(ttl) ?? 0) <= 0) throw new RowProblem('"expiration_ttl" must be a number of seconds above 0.');
    return { ttl: numberOf(ttl) };
  }
  // Cloudflare accepts no time in the past, so 0 can only be an exporter's way to say "never".
  return seconds === 0 ? NEVER_EXPIRES : { expiresAt: new Date(1_000 * seconds).toISOString() };
}
