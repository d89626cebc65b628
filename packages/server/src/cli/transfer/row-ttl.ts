// Parses the expiry of a CSV or JSON row for `meridian import`.

import { parseTtlSeconds, TTL_FORMS } from '../input/ttl.ts';

/** The fields of an operation that specify when its value expires. If both are set, `ttl` takes precedence. */
export interface RowTtl {
  readonly ttl?: unknown;
  readonly expiresAt?: unknown;
}

/**
 * The TTL of a row, from its cells or fields. `ttlCell` is seconds, or a text such as `12h`. `expiryCell` is a
 * timestamp. An empty string counts as unset. Timestamps and non-string values are validated by the node.
 */
export function parseRowTtl(ttlCell: unknown, expiryCell?: unknown): RowTtl | { readonly problem: string } {
  const expiresAt = typeof expiryCell === 'string' ? normalizeTime(expiryCell.trim()) : expiryCell;
  if (typeof ttlCell !== 'string') return { ttl: ttlCell, expiresAt };
  const text = ttlCell.trim();
  if (text === '') return { expiresAt };
  // Some programs write whole numbers as 60.0 if the column has empty cells. But 60.000 may mean 60 thousand.
  const ttl = parseTtlSeconds(text.replace(/(?<=^\d+)\.(?!000$)0+$/, ''));
  return ttl === undefined ? { problem: `The "ttl" must be ${TTL_FORMS}, not ${JSON.stringify(text)}.` } : { ttl };
}

/**
 * Normalizes a timestamp. Databases and spreadsheets write a space instead of the `T`, and offsets such as
 * `+01` or `+0100`. A time without a zone is left unchanged, and is rejected later. The text `null` becomes a JSON
 * null, and an empty text becomes `undefined` (unset).
 */
function normalizeTime(text: string): string | null | undefined {
  if (text === 'null') return null;
  const [, day, time, hours, minutes = '00'] =
    /^(\d{4}-\d\d-\d\d)[T ]([\d:.]+) ?(?:Z|([+-]\d\d):?(\d\d)?)$/.exec(text) ?? [];
  if (day === undefined) return text || undefined;
  return `${day}T${time}${hours === undefined ? 'Z' : `${hours}:${minutes}`}`;
}
