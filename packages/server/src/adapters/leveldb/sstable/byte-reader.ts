/** Reads a little-endian number of 32 bits. It is quicker than `readInt32LE`, and does not check the place, so the bytes must be verified. */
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

  /** Reads a varint: seven bits in each byte, the least significant first. */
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

  /** Passes over `length` bytes, and returns where they begin. */
  skip(length: number): number {
    this.#at += length;
    if (this.#at > this.#bytes.length) throw new RangeError('the bytes end too early');
    return this.#at - length;
  }
}
