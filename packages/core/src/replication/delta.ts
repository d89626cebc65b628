import { ByteReader, ByteWriter, dataViewOf, MalformedBytes } from '../base/bytes.ts';

/**
 * A delta encodes bytes as their difference from a *base* that the receiver probably has. It treats the bytes as opaque.
 * Format: the 8-byte hash of the result, and the result's length. Then pairs follow: a blob of new bytes,
 * and a range to copy from the base, as its length and offset. The delta does not identify its base. A
 * wrong base produces a wrong hash, and the receiver then requests the row.
 */

export type Hash = (bytes: Uint8Array) => bigint;

const HASH_BYTES = 8;
/** A copy instruction takes about six bytes, so shorter matches save too little. */
const MATCH_BYTES_MIN = 16;
/** The maximum number of offsets at which the base is indexed, which bounds the work for large bases. */
const INDEXED_MAX = 1_024;

/** Returns a delta that turns `base` into `target`, or `undefined` if more than half of the target is new. */
export function computeDelta(base: Uint8Array, target: Uint8Array, hash: Hash): Uint8Array | undefined {
  const writer = new DeltaWriter(target);
  let newBytesLeft = target.length / 2;
  let offsets: Map<number, number> | undefined;
  /** The last match's offset in the base minus its offset in the target. After an in-place change, the next match has the same shift. */
  let shift = 0;
  let misses = 0;
  for (let at = 0; at + MATCH_BYTES_MIN <= target.length;) {
    let from = at + shift;
    let length = commonLength(base, from, target, at);
    if (length < MATCH_BYTES_MIN) {
      offsets ??= buildIndex(base);
      from = offsets.get(windowHashAt(target, at)) ?? base.length;
      length = commonLength(base, from, target, at);
    }
    if (length < MATCH_BYTES_MIN) {
      // Try every offset for one stride (the distance between indexed offsets of the base), which finds any long match
      // here. Then skip increasingly far ahead, so that unrelated values cost little.
      at += ++misses % strideOf(base) === 0 ? at - writer.encodedUpTo : 1;
      continue;
    }
    for (; at > writer.encodedUpTo && from > 0 && base[from - 1] === target[at - 1]; length++) {
      at--;
      from--;
    }
    newBytesLeft -= at - writer.encodedUpTo;
    if (newBytesLeft < 0) return undefined;
    writer.copy(at, length, from);
    [shift, misses] = [from - at, 0];
    at += length;
  }
  return target.length - writer.encodedUpTo > newBytesLeft ? undefined : writer.finish(hash);
}

/** Writes the delta of a target from start to end. Bytes that are not copied from the base are included as new bytes. */
export class DeltaWriter {
  readonly #writer = new ByteWriter();
  readonly #target: Uint8Array;
  /** The offset up to which the target has been encoded. */
  encodedUpTo = 0;

  constructor(target: Uint8Array) {
    this.#target = target;
    this.#writer.raw(new Uint8Array(HASH_BYTES));
    this.#writer.varint(target.length);
  }

  /** Emits a copy: the `length` bytes at `at` in the target equal the bytes at `from` in the base. */
  copy(at: number, length: number, from: number): void {
    this.#writer.blob(this.#target.subarray(this.encodedUpTo, at));
    this.#writer.varint(length);
    this.#writer.varint(from);
    this.encodedUpTo = at + length;
  }

  finish(hash: Hash): Uint8Array {
    this.#writer.blob(this.#target.subarray(this.encodedUpTo));
    const delta = this.#writer.take();
    dataViewOf(delta).setBigUint64(0, hash(this.#target));
    return delta;
  }
}

/**
 * The length of the bytes that a delta produces.
 * @throws MalformedBytes
 */
export function deltaTargetLength(delta: Uint8Array): number {
  return new ByteReader(delta.subarray(HASH_BYTES)).varint();
}

/**
 * Returns the bytes that a delta produces, or `undefined` if the delta was made for another base, is
 * malformed, or would produce more than `bytesMax`.
 */
export function applyDelta(base: Uint8Array, delta: Uint8Array, hash: Hash, bytesMax: number): Uint8Array | undefined {
  try {
    const reader = new ByteReader(delta.subarray(HASH_BYTES));
    const total = reader.varint();
    if (total > bytesMax) return undefined;
    const parts = [reader.blob()];
    while (!reader.isAtEnd) {
      const [length, from] = [reader.varint(), reader.varint()];
      parts.push(base.subarray(from, from + length), reader.blob());
    }
    if (parts.reduce((sum, { length }) => sum + length, 0) !== total) return undefined;
    const target = new Uint8Array(total);
    let at = 0;
    for (const part of parts) {
      target.set(part, at);
      at += part.length;
    }
    return hash(target) === dataViewOf(delta).getBigUint64(0) ? target : undefined;
  } catch (error) {
    if (error instanceof MalformedBytes) return undefined;
    throw error;
  }
}

function commonLength(base: Uint8Array, from: number, target: Uint8Array, at: number): number {
  const lengthMax = from < 0 ? 0 : Math.min(base.length - from, target.length - at);
  let length = 0;
  while (length < lengthMax && base[from + length] === target[at + length]) length++;
  return length;
}

function strideOf(base: Uint8Array): number {
  return Math.max(MATCH_BYTES_MIN, Math.ceil(base.length / INDEXED_MAX));
}

/**
 * Indexes the base by content hash, at regularly spaced offsets. A match that starts between two
 * offsets is found at the next offset, and extended backwards.
 */
function buildIndex(base: Uint8Array): Map<number, number> {
  const offsets = new Map<number, number>();
  const stride = strideOf(base);
  for (let at = 0; at + MATCH_BYTES_MIN <= base.length; at += stride) offsets.set(windowHashAt(base, at), at);
  return offsets;
}

/** A hash of the next bytes, small enough for V8 to store without allocating. */
function windowHashAt(bytes: Uint8Array, at: number): number {
  let key = 0;
  for (let end = at + MATCH_BYTES_MIN; at < end; at++) key = (Math.imul(key, 31) + (bytes[at] as number)) | 0;
  return key >> 2;
}
