import type { Frame } from '@meridian/core/record/values/compressed-value';
import { asBuffer, JsonWriter } from '../json/writer.ts';

/** The format is in RFC 8878, 3.1.1. */
const MAGIC = '\x28\xb5\x2f\xfd';
/** The size of the content has four bytes, and there is no checksum. The window has 8 MiB, the most that browsers accept. */
const DESCRIPTORS = '\x80\x68';
const BLOCK_HEADER_BYTES = 3;
const LAST_BLOCK = 1;
/** Such a block has one byte, and its size says how often that is repeated. */
const REPEATED_BYTE = 1;

/**
 * One frame of zstd that contains `before`, the content of a stored frame, and `after`, made without decompressing anything. The texts
 * are binary, and at most 128 KiB long. It must be one frame, because some clients read only the first.
 *
 * The stored blocks expect the state in which a frame begins. Raw blocks keep that state, but other stored blocks would not. So this
 * works for one value only.
 */
export function frameAround(before: string, { frame, plainBytes }: Frame, after: string): JsonWriter {
  const { first, last, end } = blocksOf(asBuffer(frame));
  const whole = new JsonWriter();
  whole.ascii(MAGIC + DESCRIPTORS + littleEndian(before.length + plainBytes + after.length, 4));
  whole.ascii(littleEndian(before.length << 3, BLOCK_HEADER_BYTES) + before);
  whole.bytes(frame.subarray(first, last));
  whole.ascii(String.fromCharCode((frame[last] as number) & ~LAST_BLOCK));
  whole.bytes(frame.subarray(last + 1, end));
  whole.ascii(littleEndian((after.length << 3) | LAST_BLOCK, BLOCK_HEADER_BYTES) + after);
  return whole;
}

/** Where the first and the last block begin, and where the last one ends. */
function blocksOf(frame: Buffer): { readonly first: number; readonly last: number; readonly end: number } {
  const flags = frame[MAGIC.length] as number;
  const hasWindow = (flags & 0x20) === 0;
  const sizeBytes = flags >> 6 === 0 ? Number(!hasWindow) : 1 << (flags >> 6);
  const first = MAGIC.length + 1 + Number(hasWindow) + sizeBytes;
  for (let at = first; ; ) {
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
