/** The longest header of a string, byte array or list in msgpack. */
const HEADER_BYTES_MAX = 5;
const NUMBER_BYTES_MAX = 9;

/**
 * An upper bound on a message's size in msgpack, so that a buffer of this size never has to grow. It is exact
 * except for headers, and for strings, where each UTF-16 unit counts as three bytes.
 */
export function messageBytesAtMost(value: unknown): number {
  if (typeof value === 'string') return HEADER_BYTES_MAX + 3 * value.length;
  if (value instanceof Uint8Array) return HEADER_BYTES_MAX + value.length;
  if (!Array.isArray(value)) return NUMBER_BYTES_MAX;
  let total = HEADER_BYTES_MAX;
  for (let at = 0; at < value.length; at++) {
    const field: unknown = value[at];
    total += typeof field === 'number' ? NUMBER_BYTES_MAX : messageBytesAtMost(field);
  }
  return total;
}
