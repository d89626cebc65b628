import type { Clock } from '../../ports/clock.ts';
import { compress, expand } from '../compression/codings.ts';
import type { LinkMetrics } from './metrics.ts';

/**
 * Between regions, where traffic costs money, what is sent is divided into blocks, and compressed where that makes them smaller. A block has a
 * header like a frame, with its first bit set. The second bit says that it is compressed. Frames may go on from one block to the next.
 *
 * A node that can read blocks says so: it sends an empty one to each node of another region that speaks version 11 of the protocol. From then
 * on, that node sends it only blocks. Node 20 has no zstd, so a node that runs on it gets none.
 */
export const BLOCK_FLAG = 0x80000000;
export const COMPRESSED_FLAG = 0x40000000;
const LENGTH_MASK = 0x3fffffff;
/** How much is sent in one block. It takes less than a millisecond to compress, and the time is checked before each. */
export const BLOCK_BYTES = 128 * 1024;
/** Shorter ones hardly become smaller. */
const COMPRESSED_FROM_BYTES = 256;
/** The share of the processor's time that compressing may take. Under more load, some blocks are sent uncompressed. */
const TIME_SHARE_MAX = 0.05;
/** So much of this time can be saved up while little is sent. It is also the longest that requests have to wait for it. */
const TIME_SAVED_MS_MAX = 20;
/**
 * Node makes a new context of zstd for each block, at both ends. For a short block that costs far more than the compression, and saves few
 * bytes. So its time counts several times, and it leaves half of the saved time to long blocks.
 */
const SHORT = { bytes: 8 * 1024, cost: 10 };

export const EMPTY_BLOCK = headerOf(0, false);

function headerOf(length: number, isCompressed: boolean): Buffer {
  const header = Buffer.alloc(4);
  header.writeUInt32BE(BLOCK_FLAG + (isCompressed ? COMPRESSED_FLAG : 0) + length);
  return header;
}

/** Divides what is sent to one peer into blocks. */
export class BlockWriter {
  readonly #clock: Clock;
  readonly #link: LinkMetrics;
  #savedMs = TIME_SAVED_MS_MAX;
  #atMs: number;

  constructor(clock: Clock, link: LinkMetrics) {
    this.#clock = clock;
    this.#link = link;
    this.#atMs = clock.monotonicMs();
  }

  /** Returns the same bytes as blocks. */
  write(chunks: readonly Uint8Array[]): Uint8Array[] {
    const blocks: Uint8Array[] = [];
    let block: Uint8Array[] = [];
    let length = 0;
    const close = (): void => {
      if (length > 0) blocks.push(...this.#blockOf(block, length));
      block = [];
      length = 0;
    };
    for (const chunk of chunks)
      for (let at = 0; at < chunk.length; ) {
        const piece = chunk.subarray(at, at + BLOCK_BYTES - length);
        block.push(piece);
        length += piece.length;
        at += piece.length;
        if (length === BLOCK_BYTES) close();
      }
    close();
    return blocks;
  }

  #blockOf(pieces: readonly Uint8Array[], length: number): readonly Uint8Array[] {
    const nowMs = this.#clock.monotonicMs();
    this.#savedMs = Math.min(TIME_SAVED_MS_MAX, this.#savedMs + TIME_SHARE_MAX * (nowMs - this.#atMs));
    this.#atMs = nowMs;
    const isShort = length < SHORT.bytes;
    if (length >= COMPRESSED_FROM_BYTES && this.#savedMs > (isShort ? TIME_SAVED_MS_MAX / 2 : 0)) {
      // Without a checksum, most damaged blocks would be read as something else.
      const compressed = compress(
        pieces.length === 1 ? (pieces[0] as Uint8Array) : Buffer.concat(pieces),
        'zstd',
        true,
      );
      this.#savedMs -= (this.#clock.monotonicMs() - nowMs) * (isShort ? SHORT.cost : 1);
      if (compressed.length < 0.9 * length) {
        this.#link.bytesSaved += length - compressed.length;
        return [headerOf(compressed.length, true), compressed];
      }
    }
    return [headerOf(length, false), ...pieces];
  }
}

export interface Block {
  readonly length: number;
  readonly isCompressed: boolean;
}

/** What the header of a frame says if it is that of a block. */
export function blockIn(header: number): Block | undefined {
  if (header < BLOCK_FLAG) return undefined;
  return { length: header & LENGTH_MASK, isCompressed: (header & COMPRESSED_FLAG) !== 0 };
}

/** The bytes that were put into a block. @throws if they are not what the other side has compressed, or too many */
export function openBlock(bytes: Uint8Array, { isCompressed }: Block): Uint8Array {
  if (!isCompressed) return bytes;
  const buffer = expand(bytes, 'zstd', BLOCK_BYTES);
  if (typeof buffer === 'string')
    throw new RangeError(`a compressed block is ${buffer === 'damaged' ? buffer : 'too large'}`);
  // As in `PeerConnection`, a plain view.
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.length);
}
