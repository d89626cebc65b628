// Encodes array parameters in PostgreSQL's binary format.

/** PostgreSQL's object identifiers of the element types. */
const BYTEA = 17;
const BIGINT = 20;
const TEXT = 25;
/** Number of dimensions, flag for nulls, element type, length, first index. */
const HEADER_BYTES = 20;
const TWO_TO_32 = 0x1_0000_0000;

/** Encodes an array parameter in PostgreSQL's binary format, which is half the size of the text format and needs no quoting. */
export function byteaArray(values: readonly Uint8Array[]): Buffer {
  return encodeByteStrings(BYTEA, values);
}

export function textArray(values: readonly string[]): Buffer {
  return encodeByteStrings(
    TEXT,
    values.map((value) => Buffer.from(value)),
  );
}

function encodeByteStrings(elementType: number, values: readonly Uint8Array[]): Buffer {
  let length = HEADER_BYTES;
  for (const value of values) length += 4 + value.length;
  const target = allocateWithHeader(elementType, values.length, length);
  let at = HEADER_BYTES;
  for (const value of values) {
    at = target.writeInt32BE(value.length, at);
    target.set(value, at);
    at += value.length;
  }
  return target;
}

/** The values must be integers that a double represents exactly. */
export function bigintArray(values: readonly number[]): Buffer {
  const target = allocateWithHeader(BIGINT, values.length, HEADER_BYTES + values.length * 12);
  let at = HEADER_BYTES;
  for (const value of values) {
    at = target.writeInt32BE(8, at);
    const high = Math.floor(value / TWO_TO_32);
    at = target.writeInt32BE(high, at);
    at = target.writeUInt32BE(value - high * TWO_TO_32, at);
  }
  return target;
}

function allocateWithHeader(elementType: number, count: number, length: number): Buffer {
  const target = Buffer.allocUnsafe(length);
  target.writeInt32BE(1, 0);
  target.writeInt32BE(0, 4);
  target.writeInt32BE(elementType, 8);
  target.writeInt32BE(count, 12);
  target.writeInt32BE(1, 16);
  return target;
}
