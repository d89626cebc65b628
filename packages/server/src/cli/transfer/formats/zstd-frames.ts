// Works around two bugs in Node's zstd decoder, for `meridian import`. A zstd file is a series of frames (RFC 8878).

/** The magic numbers of a frame, and of the 16 kinds of skippable frames, which have no content (RFC 8878, 3.1). */
const MAGIC = 0xfd2fb528;
const SKIPPABLE_MAGIC = 0x184d2a50;
/** The RLE block type: the block holds one byte, which is repeated. */
const REPEATED_BYTE = 1;

/**
 * Re-chunks zstd data so that every frame ends at a chunk boundary, and throws as a decoder would if the last frame is
 * incomplete. The decoders of Node.js 22 and 24 drop data that follows a frame in the same chunk, and accept a
 * truncated frame.
 */
export async function* splitAtFrames(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  const frames = new FrameEnds();
  for await (let piece of pieces)
    while (piece.length > 0) {
      const consumedBytes = frames.take(piece);
      yield piece.subarray(0, consumedBytes);
      piece = piece.subarray(consumedBytes);
    }
  if (frames.isInFrame) throw errorWith('Z_BUF_ERROR');
}

/** Finds where each frame of a zstd stream ends, by following its headers without decompressing it. */
class FrameEnds {
  /** The parser of the current frame, or `undefined` between frames. */
  #fields: Generator<number, void, number> | undefined;
  /** How many bytes of the current field remain, and the first four bytes of the field that were read. */
  #fieldBytesLeft = 0;
  #firstFieldBytes: number[] = [];

  get isInFrame(): boolean {
    return this.#fields !== undefined;
  }

  /** Consumes a chunk up to the end of the current frame, and returns the number of bytes consumed. */
  take(piece: Uint8Array): number {
    this.#fields ??= fieldsOfFrame();
    for (let at = 0; ; ) {
      const bytes = piece.subarray(at, at + this.#fieldBytesLeft);
      this.#firstFieldBytes.push(...bytes.subarray(0, 4 - this.#firstFieldBytes.length));
      at += bytes.length;
      this.#fieldBytesLeft -= bytes.length;
      if (this.#fieldBytesLeft > 0) return at;
      // The field is complete. Pass its little-endian value to the parser, which returns the next field's length.
      const next = this.#fields.next(this.#firstFieldBytes.reduceRight((value, byte) => 256 * value + byte, 0));
      this.#firstFieldBytes = [];
      if (next.done) {
        this.#fields = undefined;
        return at;
      }
      this.#fieldBytesLeft = next.value;
    }
  }
}

/** Yields the length of each field of one frame, and receives the field's numeric value in return. */
function* fieldsOfFrame(): Generator<number, void, number> {
  const magic = yield 4;
  if (magic >>> 4 === SKIPPABLE_MAGIC >>> 4) {
    // A 4-byte length, followed by that many bytes.
    yield yield 4;
    return;
  }
  if (magic !== MAGIC) throw errorWith('ZSTD_error_prefix_unknown');
  // The frame header descriptor gives the sizes of the window descriptor, the dictionary id and the content size.
  const flags = yield 1;
  const windowBytes = flags & 0x20 ? 0 : 1;
  const dictionaryBytes = (1 << (flags & 3)) >> 1;
  const sizeBytes = flags >> 6 === 0 ? 1 - windowBytes : 1 << (flags >> 6);
  yield windowBytes + dictionaryBytes + sizeBytes;
  for (let isLast = false; !isLast; ) {
    // A block header: bit 0 marks the last block, bits 1 and 2 are the type, and the rest is the size.
    const block = yield 3;
    isLast = (block & 1) === 1;
    yield ((block >> 1) & 3) === REPEATED_BYTE ? 1 : block >> 3;
  }
  const hasChecksum = (flags & 4) !== 0;
  if (hasChecksum) yield 4;
}

function errorWith(code: string): Error {
  return Object.assign(new Error('the zstd data is incomplete or corrupt; copy or create the file again'), { code });
}
