import { ByteReader, ByteWriter, MalformedBytes, viewOf } from '../base/bytes.ts';

/**
 * A delta describes bytes by their difference from a *base* that the receiver probably has. It knows nothing of what the bytes mean.
 *
 * Format: the hash of the result in 8 bytes, and its length. Then pairs follow: a blob of new bytes, and a stretch to copy from the base, as
 * its length and offset. The delta does not name its base. A wrong base gives a wrong hash, and the receiver then asks for the row.
 */

export type Hash = (bytes: Uint8Array) => bigint;

const HASH_BYTES = 8;
/** A copy takes about six bytes, so shorter matches hardly pay. */
const MATCH_BYTES_MIN = 16;
/** The base is indexed at no more places than this, which bounds the work for large ones. */
const INDEXED_MAX = 1_024;

/** Returns a delta that turns `base` into `target`, or `undefined` if more than half of the target is new. */
export function deltaOf(base: Uint8Array, target: Uint8Array, hash: Hash): Uint8Array | undefined {
  const writer = new DeltaWriter(target);
  let newBytesLeft = target.length / 2;
  let offsets: Map<number, number> | undefined;
  /** How much further on the last match stood in the base. After a change in place, the next match is there too. */
  let shift = 0;
  let misses = 0;
  for (let at = 0; at + MATCH_BYTES_MIN <= target.length; ) {
    let from = at + shift;
    let length = commonLength(base, from, target, at);
    if (length < MATCH_BYTES_MIN) {
      offsets ??= indexOf(base);
      from = offsets.get(keyAt(target, at)) ?? base.length;
      length = commonLength(base, from, target, at);
    }
    if (length < MATCH_BYTES_MIN) {
      // A long match shows within one stride. After that the search skips ever further, so unrelated values cost little.
      at += ++misses % strideOf(base) === 0 ? at - writer.done : 1;
      continue;
    }
    for (; at > writer.done && from > 0 && base[from - 1] === target[at - 1]; length++) {
      at--;
      from--;
    }
    newBytesLeft -= at - writer.done;
    if (newBytesLeft < 0) return undefined;
    writer.copy(at, length, from);
    [shift, misses] = [from - at, 0];
    at += length;
  }
  return target.length - writer.done > newBytesLeft ? undefined : writer.finish(hash);
}

/** Writes the delta of a target from its beginning to its end. What is not copied goes into it as new bytes. */
export class DeltaWriter {
  readonly #writer = new ByteWriter();
  readonly #target: Uint8Array;
  /** The target is described up to here. */
  done = 0;

  constructor(target: Uint8Array) {
    this.#target = target;
    this.#writer.raw(new Uint8Array(HASH_BYTES));
    this.#writer.varint(target.length);
  }

  /** Says that the target has at `at` what the base has at `from`. */
  copy(at: number, length: number, from: number): void {
    this.#writer.blob(this.#target.subarray(this.done, at));
    this.#writer.varint(length);
    this.#writer.varint(from);
    this.done = at + length;
  }

  finish(hash: Hash): Uint8Array {
    this.#writer.blob(this.#target.subarray(this.done));
    const delta = this.#writer.take();
    viewOf(delta).setBigUint64(0, hash(this.#target));
    return delta;
  }
}

/** The length of the bytes that a delta describes. @throws MalformedBytes */
export function lengthAfter(delta: Uint8Array): number {
  return new ByteReader(delta.subarray(HASH_BYTES)).varint();
}

/** Returns the bytes that a delta describes, or `undefined` if it was made for another base, is malformed, or describes too many. */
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
    return hash(target) === viewOf(delta).getBigUint64(0) ? target : undefined;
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

/** Where the base has which bytes, at regular places. A match that begins between two of them is found at the next, and extended back. */
function indexOf(base: Uint8Array): Map<number, number> {
  const offsets = new Map<number, number>();
  const stride = strideOf(base);
  for (let at = 0; at + MATCH_BYTES_MIN <= base.length; at += stride) offsets.set(keyAt(base, at), at);
  return offsets;
}

/** A hash of the next bytes, small enough for V8 to keep without allocating. */
function keyAt(bytes: Uint8Array, at: number): number {
  let key = 0;
  for (let end = at + MATCH_BYTES_MIN; at < end; at++) key = (Math.imul(key, 31) + (bytes[at] as number)) | 0;
  return key >> 2;
}
