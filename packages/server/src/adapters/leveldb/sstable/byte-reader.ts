/** Reads a little-endian 32-bit integer. Faster than `readInt32LE`, but does no bounds check, so the bytes must have been verified. */
export function int32At(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) |
    ((bytes[at + 1] as number) << 8) |
    ((bytes[at + 2] as number) << 16) |
    ((bytes[at + 3] as number) << 24)
  );
}

/** Reads the numbers and byte strings of LevelDB's files in order. Each method throws a RangeError if it runs past the end. */
export class LevelByteReader {
  readonly #bytes: Buffer;
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get at(): number {
    return this.#at;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#bytes.length;
  }

  /** Reads a varint: seven bits per byte, least significant first. */
  varint(): number {
    for (let number = 0, factor = 1; ; factor *= 128) {
      const byte = this.#bytes.readUInt8(this.#at++);
      number += (byte & 0x7f) * factor;
      if (byte < 0x80) return number;
    }
  }

  /** Reads `length` bytes. By default, it first reads the length as a varint. */
  bytes(length = this.varint()): Buffer {
    return this.#bytes.subarray(this.skip(length), this.#at);
  }

  /** Skips `length` bytes, and returns the offset at which they start. */
  skip(length: number): number {
    this.#at += length;
    if (this.#at > this.#bytes.length)
      throw new RangeError("data in a LevelDB file is truncated, so the file is corrupt; check the store's disk");
    return this.#at - length;
  }
}
