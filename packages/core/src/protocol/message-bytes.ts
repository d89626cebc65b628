/**
 * About how many bytes a message takes on a link before compression, for flow control and for metrics. Texts count one byte for each
 * character, and numbers what msgpack needs for them.
 */
export function messageBytes(value: unknown): number {
  if (typeof value === 'number') return value < 0x80 ? 1 : value < 0x10000 ? 3 : value < 2 ** 32 ? 5 : 9;
  if (typeof value === 'string' || value instanceof Uint8Array) return 2 + value.length;
  if (!Array.isArray(value)) return 1;
  let total = 1;
  for (let at = 0; at < value.length; at++) total += messageBytes(value[at]);
  return total;
}
