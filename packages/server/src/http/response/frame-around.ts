// Large values are stored as zstd frames, and a response needs JSON before and after the value. This file builds a
// compressed response by adding that text as uncompressed (raw) blocks around the stored blocks, without decompressing.

import type { Frame } from '@meridian/core/record/values/compressed-value';
import { asBuffer, JsonWriter } from '../json/writer.ts';

/** The zstd frame format is defined in RFC 8878, 3.1.1. */
const MAGIC = '\x28\xb5\x2f\xfd';
/**
 * The content size field has four bytes, and there is no checksum. The window is 8 MiB, the most that browsers accept.
 */
const DESCRIPTORS = '\x80\x68';
const BLOCK_HEADER_BYTES = 3;
const LAST_BLOCK = 1;
/** The type of an RLE block, which contains one byte. The block's size is the number of repetitions. */
const REPEATED_BYTE = 1;

/**
 * Builds a single zstd frame from `prefix`, the content of a stored frame, and `suffix`, without decompressing.
 * Both strings have one character per byte, and at most 128 KiB. `plainBytes` is the content's uncompressed size.
 * The result must be a single frame, because some clients read only the first.
 * This works for only one value per frame: its compressed blocks can be decoded only from the decoder's initial state.
 * A raw block before them leaves that state unchanged, but another value's compressed blocks would change it.
 */
export function wrapZstdFrame(prefix: string, { frame, plainBytes }: Frame, suffix: string): JsonWriter {
  const { first, last, end } = findBlockOffsets(asBuffer(frame));
  const output = new JsonWriter();
  output.ascii(MAGIC + DESCRIPTORS + littleEndian(prefix.length + plainBytes + suffix.length, 4));
  // A block header holds `size << 3 | type << 1 | isLast`. Type 0 is a raw block.
  output.ascii(littleEndian(prefix.length << 3, BLOCK_HEADER_BYTES) + prefix);
  output.bytes(frame.subarray(first, last));
  // The stored frame's last block is now followed by `suffix`, so its flag is cleared.
  output.ascii(String.fromCharCode((frame[last] as number) & ~LAST_BLOCK));
  output.bytes(frame.subarray(last + 1, end));
  output.ascii(littleEndian((suffix.length << 3) | LAST_BLOCK, BLOCK_HEADER_BYTES) + suffix);
  return output;
}

/** The offsets at which the first and the last block start, and at which the last block ends. */
function findBlockOffsets(frame: Buffer): { readonly first: number; readonly last: number; readonly end: number } {
  // The frame header: magic number, flags, an optional window byte, and a content size whose length the flags give.
  const flags = frame[MAGIC.length] as number;
  const hasWindow = (flags & 0x20) === 0;
  const sizeBytes = flags >> 6 === 0 ? Number(!hasWindow) : 1 << (flags >> 6);
  const first = MAGIC.length + 1 + Number(hasWindow) + sizeBytes;
  for (let at = first; ;) {
    const header = frame.readUIntLE(at, BLOCK_HEADER_BYTES);
    const end = at + BLOCK_HEADER_BYTES + (((header >> 1) & 3) === REPEATED_BYTE ? 1 : header >> 3);
    if (header & LAST_BLOCK) return { first, last: at, end };
    at = end;
  }
}

function littleEndian(value: number, bytes: number): string {
  let text = '';
  for (let at = 0; at < bytes; at++) text += String.fromCharCode((value >>> (8 * at)) & 0xff);
  return text;
}
