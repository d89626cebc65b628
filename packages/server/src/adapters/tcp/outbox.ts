import type { WireMessage } from '@meridian/core/protocol/wire';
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
 * The send queue of one connection to a peer. Each message becomes a *frame*: its length, then its bytes. Small
 * messages are packed next to each other into chunks, and large messages into buffers of their own. Both go to the
 * socket in order, without another copy.
 */
export class Outbox {
  readonly #sink: Sink;
  readonly #onProgress: () => void;
  /**
   * Wraps the outgoing bytes in compressed blocks. Set once the peer has announced that it can read them. It takes
   * effect at the next frame boundary.
   */
  blockWriter: BlockWriter | undefined;
  /** Applies to the next write to the socket. */
  skipsCompression = false;
  /** Counts the bytes written. */
  linkMetrics: LinkMetrics = emptyLinkMetrics();
  #chunk: Buffer | undefined;
  /** The range of `#chunk` that holds frames not yet moved to `#queuedParts`. */
  #chunkFrom = 0;
  #chunkTo = 0;
  #queuedParts: Uint8Array[] = [];
  #isWriting = false;
  /** Whether the last write ended within a frame. */
  #isMidFrame = false;
  /** The value of `blockWriter` that has taken effect. */
  #activeBlockWriter: BlockWriter | undefined;
  #queuedBytes = 0;

  constructor(sink: Sink, onProgress: () => void) {
    this.#sink = sink;
    this.#onProgress = onProgress;
  }

  /** The number of bytes that the operating system has not accepted yet. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** `bytesAtMost` is an upper bound on the message's encoded size. Nothing is sent before `flush`. */
  put(message: WireMessage, bytesAtMost: number): void {
    if (bytesAtMost > SMALL_BYTES_MAX) {
      this.#closeChunk();
      const frame = packLarge(message, bytesAtMost);
      this.#queuedParts.push(frame);
      this.#queuedBytes += frame.length;
      return;
    }
    const packed = packSmall(message);
    const frameBytes = FRAME_HEADER_BYTES + packed.length;
    if (!this.#chunk || this.#chunkTo + frameBytes > CHUNK_BYTES) this.#newChunk();
    const chunk = this.#chunk as Buffer;
    chunk.writeUInt32BE(packed.length, this.#chunkTo);
    chunk.set(packed, this.#chunkTo + FRAME_HEADER_BYTES);
    this.#chunkTo += frameBytes;
    this.#queuedBytes += frameBytes;
  }

  #newChunk(): void {
    this.#closeChunk();
    this.#chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    this.#chunkFrom = 0;
    this.#chunkTo = 0;
  }

  #closeChunk(): void {
    if (!this.#chunk || this.#chunkTo === this.#chunkFrom) return;
    this.#queuedParts.push(this.#chunk.subarray(this.#chunkFrom, this.#chunkTo));
    this.#chunkFrom = this.#chunkTo;
  }

  /** Writes the queued frames to the socket. Any remainder follows as the peer reads. */
  flush(): void {
    if (this.#isWriting) return;
    this.#closeChunk();
    if (this.#queuedParts.length === 0) return;
    if (!this.#isMidFrame) this.#activeBlockWriter = this.blockWriter;
    const plainParts = this.#takeParts();
    const total = plainParts.reduce((sum, part) => sum + part.length, 0);
    this.linkMetrics.bytesWritten += total;
    const parts = this.#activeBlockWriter?.write(plainParts, !this.skipsCompression) ?? plainParts;
    this.skipsCompression = false;
    const last = parts.pop() as Uint8Array;
    this.#isWriting = true;
    this.#sink.cork();
    for (const part of parts) this.#sink.write(part);
    this.#sink.write(last, (error) => {
      if (!error) this.#onWritten(total);
    });
    this.#sink.uncork();
  }

  #takeParts(): Uint8Array[] {
    let count = 0;
    let total = 0;
    while (count < this.#queuedParts.length && total < WRITE_BYTES_MAX)
      total += (this.#queuedParts[count++] as Uint8Array).length;
    const parts = count === this.#queuedParts.length ? this.#queuedParts : this.#queuedParts.splice(0, count);
    if (parts === this.#queuedParts) this.#queuedParts = [];
    const last = parts[count - 1] as Uint8Array;
    this.#isMidFrame = total > WRITE_BYTES_MAX;
    if (this.#isMidFrame) {
      const bytesThatFit = last.length - (total - WRITE_BYTES_MAX);
      parts[count - 1] = last.subarray(0, bytesThatFit);
      this.#queuedParts.unshift(last.subarray(bytesThatFit));
    }
    return parts;
  }

  #onWritten(total: number): void {
    this.#isWriting = false;
    // The outbox was discarded during the write.
    if (this.#queuedBytes === 0) return;
    this.#queuedBytes -= total;
    this.#onProgress();
    if (this.#queuedBytes === 0) {
      this.#chunkFrom = 0;
      this.#chunkTo = 0;
    } else this.flush();
  }

  /** Drops all queued frames. The outbox must not be used afterwards. */
  discard(): void {
    this.#queuedParts = [];
    this.#chunk = undefined;
    this.#queuedBytes = 0;
  }
}
