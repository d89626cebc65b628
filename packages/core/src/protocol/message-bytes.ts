/**
 * The approximate size of a message on a link before compression, for flow control and metrics.
 * Strings count one byte per character, and numbers count their msgpack size.
 */
export function messageBytes(value: unknown): number {
  if (typeof value === 'number') return value < 0x80 ? 1 : value < 0x10000 ? 3 : value < 2 ** 32 ? 5 : 9;
  if (typeof value === 'string' || value instanceof Uint8Array) return 2 + value.length;
  if (!Array.isArray(value)) return 1;
  let total = 1;
  for (let at = 0; at < value.length; at++) total += messageBytes(value[at]);
  return total;
}
