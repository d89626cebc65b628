// Binary encoding primitives: a writer and a reader for varints, short strings and blobs, and byte string comparison.

import { codeUnitAt } from './key-map.ts';

/** Thrown when bytes cannot be decoded. The message includes none of the bytes, because they may be secret. */
export class MalformedBytes extends Error {
  override readonly name = 'MalformedBytes';
  /** The rule of the encoding that the bytes break, for callers that explain the failure themselves. */
  readonly detail: string;

  constructor(detail: string) {
    super(
      `Data from a disk, a backup or another node cannot be decoded (${detail}). It is corrupt, or was written by a newer release. Run "meridian status --nodes" to check for corruption and to compare versions.`,
    );
    this.detail = detail;
  }
}

export function sameBytes(left: Uint8Array, right: Uint8Array): boolean {
  if (left.length !== right.length) return false;
  return firstDifference(left, right) === left.length;
}

/** Orders byte strings by length, and strings of equal length by their first differing byte. */
export function compareBytes(left: Uint8Array, right: Uint8Array): number {
  if (left.length !== right.length) return left.length - right.length;
  const at = firstDifference(left, right);
  return (left[at] ?? 0) - (right[at] ?? 0);
}

/** From this length on, comparing four bytes at a time outweighs the cost of creating the views. */
const COMPARED_BY_WORDS_FROM = 256;

/** The offset of the first differing byte in two byte strings of equal length, or that length if they are equal. */
function firstDifference(left: Uint8Array, right: Uint8Array): number {
  const { length } = left;
  let at = 0;
  if (length >= COMPARED_BY_WORDS_FROM) {
    const one = new DataView(left.buffer, left.byteOffset, length);
    const other = new DataView(right.buffer, right.byteOffset, length);
    while (at + 4 <= length && one.getInt32(at, true) === other.getInt32(at, true)) at += 4;
  }
  while (at < length && left[at] === right[at]) at++;
  return at;
}

const VARINT_BYTES_MAX = 8;
/** The longest text that `shortText` can write, because its length is stored in one byte. */
const SHORT_TEXT_LENGTH_MAX = 255;

/** The smallest size to which a buffer grows. Small encodings share a buffer, because allocating one takes longer than filling it. */
const SHARED_BYTES = 16 * 1024;
/** `take` returns an encoding of up to this size as a view of the shared buffer, and copies a larger one. */
const SMALL_BYTES_MAX = 1024;
/** The largest buffer that a writer keeps for reuse. Larger ones are released, because a writer lives as long as the process. */
const WRITER_BYTES_KEPT = 64 * 1024;

/**
 * Encodes values into a buffer that grows as needed. `take` returns what was written and starts the
 * next encoding, so one writer can be reused. Anything that `ByteReader` could not read is rejected
 * with a `RangeError`, so that no unreadable bytes reach a disk.
 */
export class ByteWriter {
  #bytes: Uint8Array;
  /** The buffer of `#bytes`, cached because reading a view's `buffer` is slow. */
  #buffer: ArrayBufferLike | undefined;
  /** The offset at which the current encoding starts. The bytes before it were returned by `take`, and must never change. */
  #start = 0;
  #end = 0;

  constructor(expectedBytes = 1024) {
    this.#bytes = new Uint8Array(expectedBytes);
  }

  /**
   * Discards what was written since the last `take`, and throws.
   * @throws RangeError
   */
  reject(reason: string): never {
    this.#end = this.#start;
    throw new RangeError(
      `Internal error: data cannot be encoded for a disk or another node (${reason}). Please report this bug.`,
    );
  }

  /** Moves this encoding to a new buffer, with room for `extraBytes` after it. */
  #grow(extraBytes: number): void {
    const written = this.view();
    // Discard the current encoding first, so that none of it is left if the allocation below fails for lack of memory.
    this.#end = this.#start;
    this.#bytes = new Uint8Array(Math.max(SHARED_BYTES, 2 * written.length + extraBytes));
    this.#buffer = undefined;
    this.#bytes.set(written);
    this.#start = 0;
    this.#end = written.length;
  }

  uint8(value: number): void {
    if (this.#end === this.#bytes.length) this.#grow(1);
    this.#bytes[this.#end++] = value;
  }

  /**
   * Writes an integer from 0 to 2^53 - 1 with seven bits per byte, the lowest first.
   * @throws RangeError for any other number
   */
  varint(value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) this.reject('a number is not an integer, or is out of range');
    if (this.#end + VARINT_BYTES_MAX > this.#bytes.length) this.#grow(VARINT_BYTES_MAX);
    while (value >= 0x80) {
      // `&` takes the lowest 32 bits of any safe integer. `%` would be a slow division of floating-point numbers.
      this.#bytes[this.#end++] = (value & 0x7f) | 0x80;
      value = Math.floor(value / 0x80);
    }
    this.#bytes[this.#end++] = value;
  }

  /**
   * Writes up to 255 characters of printable ASCII.
   * @throws RangeError for other text
   */
  shortText(text: string): void {
    const { length } = text;
    if (length > SHORT_TEXT_LENGTH_MAX) this.reject('a string is too long for its one-byte length prefix');
    this.uint8(length);
    if (this.#end + length > this.#bytes.length) this.#grow(length);
    const bytes = this.#bytes;
    const from = this.#end;
    for (let at = 0; at < length; at++) {
      const code = codeUnitAt(text, at);
      if (!isPrintable(code)) this.reject('a string field has characters other than printable ASCII');
      bytes[from + at] = code;
    }
    this.#end = from + length;
  }

  blob(bytes: Uint8Array): void {
    this.varint(bytes.length);
    this.raw(bytes);
  }

  /** Writes bytes without a length prefix. */
  raw(bytes: Uint8Array): void {
    // Leave room for the fields after a large value, so that writing them does not make the buffer grow again.
    if (this.#end + bytes.length > this.#bytes.length) this.#grow(bytes.length + SMALL_BYTES_MAX);
    this.#bytes.set(bytes, this.#end);
    this.#end += bytes.length;
  }

  /** Returns what was written as a view, not a copy. Use it only if the writer is not used again. */
  view(): Uint8Array {
    return this.#bytes.subarray(this.#start, this.#end);
  }

  take(): Uint8Array {
    const bytes = this.#bytes;
    const start = this.#start;
    const end = this.#end;
    const isBufferReusable = bytes.length <= WRITER_BYTES_KEPT;
    if (isBufferReusable && end - start <= SMALL_BYTES_MAX) {
      this.#start = end;
      this.#buffer ??= bytes.buffer;
      return new Uint8Array(this.#buffer, start, end - start);
    }
    this.#end = start;
    if (!isBufferReusable) {
      this.#bytes = new Uint8Array(SMALL_BYTES_MAX);
      this.#buffer = undefined;
      this.#start = 0;
      this.#end = 0;
    }
    return bytes.slice(start, end);
  }
}

/** Reads what `ByteWriter` has written. Throws `MalformedBytes` for anything else. */
export class ByteReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  uint8(): number {
    const value = this.#bytes[this.#at++];
    if (value === undefined) throw new MalformedBytes('the encoded data is truncated');
    return value;
  }

  /** Returns the next byte without consuming it. */
  peek(): number {
    const value = this.uint8();
    this.#at -= 1;
    return value;
  }

  varint(): number {
    let value = this.uint8();
    if (value < 0x80) return value;
    value &= 0x7f;
    let factor = 0x80;
    for (let count = 1; count < VARINT_BYTES_MAX; count++) {
      const byte = this.uint8();
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) {
        if (byte === 0 || value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
      factor *= 0x80;
    }
    throw new MalformedBytes('a varint is out of range or not in its shortest form');
  }

  /** Reads the number of items that follow. Each takes at least one byte, so a count above the number of remaining bytes is rejected. */
  count(): number {
    const count = this.varint();
    if (count > this.#bytes.length - this.#at)
      throw new MalformedBytes('a length prefix exceeds the number of bytes left');
    return count;
  }

  shortText(): string {
    const length = this.uint8();
    const end = this.#at + length;
    if (end > this.#bytes.length) throw new MalformedBytes('the encoded data is truncated');
    const text = internText(this.#bytes, this.#at, length);
    this.#at = end;
    return text;
  }

  /** Validates and skips a text without building a string. Returns its length. */
  skipText(): number {
    const length = this.uint8();
    const end = this.#at + length;
    if (end > this.#bytes.length) throw new MalformedBytes('the encoded data is truncated');
    const bytes = this.#bytes;
    for (let at = this.#at; at < end; at++) {
      if (!isPrintable(bytes[at] as number))
        throw new MalformedBytes('a string field has characters other than printable ASCII');
    }
    this.#at = end;
    return length;
  }

  /** Validates and skips a text, and returns its hash, which is 0 only for an empty text. */
  hashText(): number {
    const length = this.uint8();
    const end = this.#at + length;
    if (end > this.#bytes.length) throw new MalformedBytes('the encoded data is truncated');
    const bytes = this.#bytes;
    let hash = 0;
    for (let at = this.#at; at < end; at++) {
      const code = bytes[at] as number;
      if (!isPrintable(code)) throw new MalformedBytes('a string field has characters other than printable ASCII');
      hash = Math.imul(hash ^ code, 0x01000193);
    }
    this.#at = end;
    return length === 0 ? 0 : hash || 1;
  }

  /** Skips a text without any validation. If the text is truncated, the next call throws. */
  skipTextUnchecked(): void {
    this.#at += 1 + (this.#bytes[this.#at] ?? 0);
  }

  /** Skips a blob, and returns its length. */
  skipBlob(): number {
    const length = this.count();
    this.#at += length;
    return length;
  }

  /** Skips these bytes if they come next, and returns whether they did. */
  skipIfNext(bytes: Uint8Array): boolean {
    const isNext = sameBytes(bytes, this.#bytes.subarray(this.#at, this.#at + bytes.length));
    if (isNext) this.#at += bytes.length;
    return isNext;
  }

  /** The current offset, for `bytesSince` and `rewind`. */
  get offset(): number {
    return this.#at;
  }

  /** The bytes that were read since offset `at`, as a view, not a copy. */
  bytesSince(at: number): Uint8Array {
    return this.#bytes.subarray(at, this.#at);
  }

  /** Continues reading from offset `at`. */
  rewind(at: number): void {
    this.#at = at;
  }

  /** Reads a blob as a view, not a copy. */
  blob(): Uint8Array {
    const length = this.count();
    this.#at += length;
    return this.#bytes.subarray(this.#at - length, this.#at);
  }
}

function isPrintable(code: number): boolean {
  return code >= 0x20 && code <= 0x7e;
}

/**
 * A cache of previously read strings, so that equal bytes return the same string without rebuilding it.
 * It is worthwhile because every record has store ids and content types, of which there are few
 * distinct values. A new string evicts the string in the same hash slot.
 */
const INTERNED = Array.from({ length: 512 }, () => ({ codes: [] as number[], text: '' }));

/** How many bytes of a text are hashed to find its slot. The last bytes are used, because similar ids share a prefix. */
const HASHED_BYTES = 8;

function internText(bytes: Uint8Array, from: number, length: number): string {
  let hash = length;
  for (let at = Math.max(0, length - HASHED_BYTES); at < length; at++)
    hash = (Math.imul(hash, 31) + (bytes[from + at] as number)) | 0;
  const slot = INTERNED[hash & 511] as (typeof INTERNED)[number];
  const { codes } = slot;
  if (codes.length === length) {
    let at = 0;
    while (at < length && codes[at] === bytes[from + at]) at++;
    if (at === length) return slot.text;
  }
  for (let at = 0; at < length; at++) {
    if (!isPrintable(bytes[from + at] as number))
      throw new MalformedBytes('a string field has characters other than printable ASCII');
  }
  for (let at = 0; at < length; at++) codes[at] = bytes[from + at] as number;
  if (codes.length > length) codes.length = length;
  // One call is faster than adding characters one by one, which makes a chain of strings that must be joined later.
  slot.text = String.fromCharCode.apply(null, codes);
  return slot.text;
}

export function dataViewOf({ buffer, byteOffset, length }: Uint8Array): DataView {
  return new DataView(buffer, byteOffset, length);
}
