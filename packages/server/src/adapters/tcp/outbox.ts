import type { Message } from '@meridian/core/protocol/messages';
import type { BlockWriter } from './blocks.ts';
import { FRAME_HEADER_BYTES, packLarge, packSmall, SMALL_BYTES_MAX } from './message-codec.ts';
import { emptyLinkMetrics, type LinkMetrics } from './metrics.ts';

/** The part of a socket that is used here. */
export interface Sink {
  cork(): void;
  uncork(): void;
  write(bytes: Uint8Array, done?: (error?: Error | null) => void): unknown;
}

const CHUNK_BYTES = 64 * 1024;
/** How much is written to the socket at a time. Each completed write shows that a slow peer is making progress. */
const WRITE_BYTES_MAX = 1024 * 1024;

/**
 * The frames queued for one peer, in order. Small messages are packed next to each other into chunks, and
 * large messages into buffers of their own. Both go to the socket without another copy.
 */
export class Outbox {
  readonly #sink: Sink;
  readonly #onProgress: () => void;
  /**
   * Wraps the outgoing bytes in compressed blocks. Set once the peer has announced that it can read them. It takes
   * effect at the next frame boundary.
   */
  blocks: BlockWriter | undefined;
  /** Counts the bytes written. */
  link: LinkMetrics = emptyLinkMetrics();
  #chunk: Buffer | undefined;
  #chunkFrom = 0;
  #chunkTo = 0;
  #waiting: Uint8Array[] = [];
  #isWriting = false;
  /** Whether the last write ended within a frame. */
  #isMidFrame = false;
  /** The value of `blocks` that has taken effect. */
  #activeBlocks: BlockWriter | undefined;
  #bytes = 0;

  constructor(sink: Sink, onProgress: () => void) {
    this.#sink = sink;
    this.#onProgress = onProgress;
  }

  /** The number of bytes that the operating system has not accepted yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /** `bytesAtMost` comes from `messageBytesAtMost`. Nothing is sent before `flush`. */
  put(message: Message, bytesAtMost: number): void {
    if (bytesAtMost > SMALL_BYTES_MAX) {
      this.#closeChunk();
      const frame = packLarge(message, bytesAtMost);
      this.#waiting.push(frame);
      this.#bytes += frame.length;
      return;
    }
    const packed = packSmall(message);
    const needed = FRAME_HEADER_BYTES + packed.length;
    if (!this.#chunk || this.#chunkTo + needed > CHUNK_BYTES) this.#newChunk();
    const chunk = this.#chunk as Buffer;
    chunk.writeUInt32BE(packed.length, this.#chunkTo);
    chunk.set(packed, this.#chunkTo + FRAME_HEADER_BYTES);
    this.#chunkTo += needed;
    this.#bytes += needed;
  }

  #newChunk(): void {
    this.#closeChunk();
    this.#chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    this.#chunkFrom = 0;
    this.#chunkTo = 0;
  }

  #closeChunk(): void {
    if (!this.#chunk || this.#chunkTo === this.#chunkFrom) return;
    this.#waiting.push(this.#chunk.subarray(this.#chunkFrom, this.#chunkTo));
    this.#chunkFrom = this.#chunkTo;
  }

  /** Writes the queued frames to the socket. Any remainder follows as the peer reads. */
  flush(): void {
    if (this.#isWriting) return;
    this.#closeChunk();
    if (this.#waiting.length === 0) return;
    if (!this.#isMidFrame) this.#activeBlocks = this.blocks;
    const taken = this.#takeParts();
    const total = taken.reduce((sum, part) => sum + part.length, 0);
    this.link.bytesWritten += total;
    const parts = this.#activeBlocks?.write(taken) ?? taken;
    const last = parts.pop() as Uint8Array;
    this.#isWriting = true;
    this.#sink.cork();
    for (const part of parts) this.#sink.write(part);
    this.#sink.write(last, (error) => {
      if (!error) this.#written(total);
    });
    this.#sink.uncork();
  }

  #takeParts(): Uint8Array[] {
    let count = 0;
    let total = 0;
    while (count < this.#waiting.length && total < WRITE_BYTES_MAX)
      total += (this.#waiting[count++] as Uint8Array).length;
    const parts = count === this.#waiting.length ? this.#waiting : this.#waiting.splice(0, count);
    if (parts === this.#waiting) this.#waiting = [];
    const last = parts[count - 1] as Uint8Array;
    this.#isMidFrame = total > WRITE_BYTES_MAX;
    if (this.#isMidFrame) {
      const kept = last.length - (total - WRITE_BYTES_MAX);
      parts[count - 1] = last.subarray(0, kept);
      this.#waiting.unshift(last.subarray(kept));
    }
    return parts;
  }

  #written(total: number): void {
    this.#isWriting = false;
    if (this.#bytes === 0) return;
    this.#bytes -= total;
    this.#onProgress();
    if (this.#bytes === 0) {
      this.#chunkFrom = 0;
      this.#chunkTo = 0;
    } else this.flush();
  }

  /** Drops all queued frames. The outbox must not be used afterwards. */
  discard(): void {
    this.#waiting = [];
    this.#chunk = undefined;
    this.#bytes = 0;
  }
}
