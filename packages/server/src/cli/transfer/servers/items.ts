// Converts keys read from a Redis or etcd server ("items") into import rows, and compares them with Meridian's values.

import { isUtf8 } from 'node:buffer';
import type { BatchResult } from '@meridian/client/api/types';
import { parseJson } from '@meridian/client/json/parse-json';
import { BYTES_MEDIA, COLLECTION_MEDIA } from '@meridian/core/base/media-types';
import { binaryToJsonString } from '@meridian/core/record/values/collection-text';
import type { ImportRow } from '../row.ts';
import type { SourceItem, SourceValue } from './server-source.ts';

/** The media type with which the Redis front end stores a string. */
const TEXT_MEDIA = 'text/plain;charset=utf-8';
/** The source reports the remaining TTL, so each read yields a slightly different expiry time. */
const EXPIRY_TOLERANCE_MS = 5_000;

/** Builds the row that writes the whole key in one operation. */
export function itemToImportRow({ name, content, expiresAtMs }: SourceItem, prefix: string): ImportRow {
  const key = prefix + name.toString();
  const ttl =
    expiresAtMs === null
      ? '"ttl":null'
      : `"expiresAt":"${new Date(Math.min(expiresAtMs, latestExpiryMs())).toISOString()}"`;
  return { key, operation: `{"op":"put","key":${JSON.stringify(key)},${formatValueFields(content)},${ttl}}` };
}

/** Meridian's longest TTL is 100 years. */
function latestExpiryMs(): number {
  return Date.now() + 100 * 365 * 86_400_000;
}

function formatValueFields(content: SourceValue): string {
  if (content.type !== 'string')
    return `"value":${formatCollection(content)},"contentType":"${COLLECTION_MEDIA[content.type]}"`;
  const { bytes } = content;
  return `"value":"${bytes.toString('base64')}","encoding":"base64","contentType":"${isUtf8(bytes) ? TEXT_MEDIA : BYTES_MEDIA}"`;
}

/** A hash or set as a JSON object: `{"field":"value"}` for a hash, and `{"member":true}` for a set. */
function formatCollection(content: Exclude<SourceValue, { type: 'string' }>): string {
  const quoted = (bytes: Buffer): string => binaryToJsonString(bytes.toString('latin1'));
  const entries =
    content.type === 'set'
      ? content.members.map((member) => `${quoted(member)}:true`)
      : content.entries.map(([name, value]) => `${quoted(name)}:${quoted(value)}`);
  return `{${entries.join(',')}}`;
}

/** Whether Meridian's read result has the same value and expiry time. A key that is about to expire may be missing. */
export function matchesSourceItem(
  { content, expiresAtMs }: SourceItem,
  { status, value, encoding, contentType, expiresAt }: BatchResult,
): boolean {
  if (status !== 200) return status === 404 && expiresAtMs !== null && expiresAtMs < Date.now() + EXPIRY_TOLERANCE_MS;
  const [sourceExpiryMs, storedExpiryMs] = [
    expiresAtMs && Math.min(expiresAtMs, latestExpiryMs()),
    expiresAt ? Date.parse(expiresAt) : null,
  ];
  // An expiry time that was capped at the longest TTL depends on when it was computed, so it gets a day of tolerance.
  const hasSameExpiry =
    sourceExpiryMs === null || storedExpiryMs === null
      ? sourceExpiryMs === storedExpiryMs
      : Math.abs(sourceExpiryMs - storedExpiryMs) < EXPIRY_TOLERANCE_MS ||
        Math.min(sourceExpiryMs, storedExpiryMs) > latestExpiryMs() - 86_400_000;
  if (!hasSameExpiry) return false;
  if (content.type === 'string')
    return typeof value === 'string' && content.bytes.equals(Buffer.from(value, encoding ?? 'utf8'));
  if (contentType !== COLLECTION_MEDIA[content.type]) return false;
  const [entries, storedEntries] = [
    Object.entries(parseJson(formatCollection(content)) as object),
    new Map(Object.entries(value as object)),
  ];
  return entries.length === storedEntries.size && entries.every(([name, entry]) => storedEntries.get(name) === entry);
}
