import { BLOCK_BYTES_MAX, type BlockHeader, parseBlockHeader } from './blocks.ts';
import { FRAME_HEADER_BYTES } from './message-codec.ts';

/** Receives the frame `bytes[from..to)`. `isOwned` is true if `bytes` contains nothing else. Returns whether to continue reading. */
export type FrameHandler = (bytes: Uint8Array, from: number, to: number, isOwned: boolean) => boolean;

/** Receives a block without its header. The bytes are valid only during the call. Returns whether to continue reading. */
export type BlockHandler = (bytes: Uint8Array, block: BlockHeader) => boolean;

/**
 * Splits a peer's byte stream into length-prefixed frames. The stream may also contain *blocks*: possibly compressed
 * pieces of the stream, framed the same way but with a flag in the header. They go to `onBlock`.
 * A frame within one chunk is passed on without a copy. A frame that spans chunks is
 * assembled in a buffer of its size. Nothing else is buffered, so a peer can occupy at most one frame's memory.
 */
export class FrameReader {
  /** The largest frame that is accepted. Can be raised between frames. */
  bytesMax: number;
  /** If unset, a block's flag is read as part of the length, so the block is reported as an oversized frame. */
  onBlock: BlockHandler | undefined;
  readonly #onFrame: FrameHandler;
  readonly #header = new Uint8Array(FRAME_HEADER_BYTES);
  #headerBytesReceived = 0;
  #frame: Uint8Array | undefined;
  #frameBytesReceived = 0;
  /** Set while the incoming frame is a block. */
  #block: BlockHeader | undefined;

  constructor(bytesMax: number, take: FrameHandler) {
    this.bytesMax = bytesMax;
    this.#onFrame = take;
  }

  /**
   * Passes on each frame that this chunk from the socket completes.
   * @returns `undefined`, or the length field of a frame or block that is too large. Nothing after it can be read.
   */
  read(chunk: Uint8Array): number | undefined {
    let at = 0;
    while (at < chunk.length) {
      if (!this.#frame) {
        const hasWholeHeader = this.#headerBytesReceived === 0 && chunk.length - at >= FRAME_HEADER_BYTES;
        if (!hasWholeHeader) at = this.#fillHeader(chunk, at);
        if (!hasWholeHeader && this.#headerBytesReceived < FRAME_HEADER_BYTES) return undefined;
        const length = hasWholeHeader ? readUint32(chunk, at) : readUint32(this.#header, 0);
        if (hasWholeHeader) at += FRAME_HEADER_BYTES;
        this.#headerBytesReceived = 0;
        this.#block = this.onBlock && parseBlockHeader(length);
        const size = this.#block?.length ?? length;
        if (size > (this.#block ? BLOCK_BYTES_MAX : this.bytesMax)) return length;
        if (at + size <= chunk.length) {
          at += size;
          // `isOwned` is false, because the chunk also holds other bytes. It is true for an assembled frame, below.
          if (!this.#deliver(chunk, at - size, at, false)) return undefined;
          continue;
        }
        this.#frame = new Uint8Array(size);
        this.#frameBytesReceived = 0;
      }
      const part = chunk.subarray(at, at + this.#frame.length - this.#frameBytesReceived);
      this.#frame.set(part, this.#frameBytesReceived);
      this.#frameBytesReceived += part.length;
      at += part.length;
      if (this.#frameBytesReceived < this.#frame.length) return undefined;
      const frame = this.#frame;
      this.#frame = undefined;
      if (!this.#deliver(frame, 0, frame.length, true)) return undefined;
    }
    return undefined;
  }

  #deliver(bytes: Uint8Array, from: number, to: number, isOwned: boolean): boolean {
    if (!this.#block || !this.onBlock) return this.#onFrame(bytes, from, to, isOwned);
    return this.onBlock(bytes.subarray(from, to), this.#block);
  }

  #fillHeader(chunk: Uint8Array, at: number): number {
    while (at < chunk.length && this.#headerBytesReceived < FRAME_HEADER_BYTES) {
      this.#header[this.#headerBytesReceived++] = chunk[at++] as number;
    }
    return at;
  }
}

function readUint32(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] as number) * 0x1000000 +
    (((bytes[at + 1] as number) << 16) | ((bytes[at + 2] as number) << 8) | (bytes[at + 3] as number))
  );
}
