import { secondsOf, TTL_FORMS } from '../input/ttl.ts';

/** The fields of an operation that say when its value ends. If it has both, `ttl` counts. */
export interface RowTtl {
  readonly ttl?: unknown;
  readonly expiresAt?: unknown;
}

/**
 * The TTL of a row, from its cells or fields. `ttl` is seconds, or a text such as `12h`, and `end` is a time. An empty text counts as
 * none. The node checks times, and what is no text.
 */
export function rowTtl(given: unknown, end?: unknown): RowTtl | { readonly problem: string } {
  const expiresAt = typeof end === 'string' ? normalizeTime(end.trim()) : end;
  if (typeof given !== 'string') return { ttl: given, expiresAt };
  const text = given.trim();
  if (text === '') return { expiresAt };
  // Some programs write whole numbers as 60.0 if the column has empty cells.
  const ttl = secondsOf(text.replace(/\.0+$/, ''));
  return ttl === undefined ? { problem: `The "ttl" must be ${TTL_FORMS}, not ${JSON.stringify(text)}.` } : { ttl };
}

/** Databases and spreadsheets write a space for the `T`, and offsets such as `+01` or `+0100`. A time without a zone stays refused. */
function normalizeTime(text: string): string | null | undefined {
  if (text === 'null') return null;
  const [, day, time, hours, minutes = '00'] =
    /^(\d{4}-\d\d-\d\d)[T ]([\d:.]+) ?(?:Z|([+-]\d\d):?(\d\d)?)$/.exec(text) ?? [];
  if (day === undefined) return text || undefined;
  return `${day}T${time}${hours === undefined ? 'Z' : `${hours}:${minutes}`}`;
}
