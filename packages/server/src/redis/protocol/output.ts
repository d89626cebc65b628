import { LARGE_BYTES } from '../limits.ts';

/** Short values are copied here to be decoded, which is cheaper than creating a `Buffer` for each. */
const scratch = Buffer.alloc(1024);

export function bytesToBinaryString(bytes: Uint8Array): string {
  if (bytes.length > scratch.length)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1');
  scratch.set(bytes);
  return scratch.toString('latin1', 0, bytes.length);
}

/** A binary string (one character per byte), or bytes. */
export type OutputPart = string | Uint8Array;

/**
 * A buffer of encoded Redis replies. They are kept in parts, because one long string would have to be copied whole
 * before its first byte is sent, and would stay in memory until its last byte is sent.
 */
export class ReplyOutput {
  bytes = 0;
  readonly #parts: OutputPart[] = [];
  /** Short strings are concatenated here. */
  #text = '';

  add(part: OutputPart): void {
    this.bytes += part.length;
    if (part.length < LARGE_BYTES) {
      this.#text += typeof part === 'string' ? part : bytesToBinaryString(part);
      // A string concatenated from many pieces takes several times its length in memory.
      if (this.#text.length >= LARGE_BYTES) this.#moveTextToParts();
      return;
    }
    this.#moveTextToParts();
    this.#parts.push(part);
  }

  addAll(other: ReplyOutput): void {
    for (const part of other.#parts) this.add(part);
    this.add(other.#text);
  }

  /** Removes and returns the first part, which must exist. */
  take(): OutputPart {
    const part = this.#parts.shift() ?? this.#takeText();
    this.bytes -= part.length;
    return part;
  }

  /** Reduces the memory of a reply that has to wait for other replies. */
  compact(): this {
    this.#moveTextToParts();
    return this;
  }

  #moveTextToParts(): void {
    if (this.#text !== '') this.#parts.push(Buffer.from(this.#takeText(), 'latin1'));
  }

  #takeText(): string {
    const text = this.#text;
    this.#text = '';
    return text;
  }
}
