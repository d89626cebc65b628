// Reads a row of Cloudflare KV's bulk format: https://developers.cloudflare.com/api/kv/keys/methods/bulk-put/

/** Besides `key` and `value`. */
export const CLOUDFLARE_FIELDS: ReadonlySet<string> = new Set(['expiration', 'expiration_ttl', 'base64', 'metadata']);

interface CloudflareRow {
  readonly value?: unknown;
  readonly expiration?: unknown;
  readonly expiration_ttl?: unknown;
  readonly base64?: unknown;
  readonly metadata?: unknown;
}

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/;
/** The year 9999. A larger number is probably in milliseconds. */
const EXPIRATION_MAX = 253_402_300_799;

/** The fields of the row's `put` operation, besides the key. */
export function cloudflareFields(
  row: CloudflareRow,
): { readonly fields: object; readonly warning?: string } | { readonly problem: string } {
  const { value, expiration = null, expiration_ttl: ttl = null, base64 = null, metadata = null } = row;
  if (typeof value !== 'string') return { problem: 'In the format of Cloudflare KV, "value" must be a string.' };
  if (base64 !== null && typeof base64 !== 'boolean') return { problem: '"base64" must be true or false.' };
  if (expiration !== null && !(typeof expiration === 'number' && expiration >= 0 && expiration <= EXPIRATION_MAX))
    return { problem: '"expiration" must be a number of seconds since 1970.' };
  if (ttl !== null && !(typeof ttl === 'number' && ttl > 0))
    return { problem: '"expiration_ttl" must be a number of seconds above 0.' };
  if (base64 && !(value.length % 4 === 0 && BASE64.test(value)))
    return { problem: '"base64" is true, but "value" is not padded base64.' };
  // Cloudflare accepts no time in the past, so 0 can only be an exporter's way to say "never".
  const expiresAt = expiration ? new Date(1_000 * expiration).toISOString() : undefined;
  const fields = {
    value,
    ...(base64 && { encoding: 'base64', contentType: 'application/octet-stream' }),
    ...(ttl === null ? { expiresAt } : { ttl }),
  };
  if (metadata === null) return { fields };
  return { fields, warning: 'The field "metadata" is not imported, because keys have no metadata in Meridian.' };
}
