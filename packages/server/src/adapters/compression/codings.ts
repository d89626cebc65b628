import * as zlib from 'node:zlib';
import type { Frame } from '@meridian/core/record/values/compressed-value';
import { decompress as decompressInJavaScript } from 'fzstd';
import type { Coding, DecompressedUpload } from '../../ports/compressor.ts';

/**
 * Wrappers for zstd and gzip. All are synchronous, because the asynchronous functions of `node:zlib`
 * share four pool threads with disk syncs.
 */

/** zstd requires Node 22.15 or later. */
export const hasZstd = 'zstdCompressSync' in zlib;

/** The minimum size of Node's output buffers. */
const CHUNK_BYTES_MIN = 64;
/** The default size of Node's output buffers. */
const CHUNK_BYTES = 16 * 1024;
/**
 * A sentinel byte appended to a frame. Node 22 accepts a truncated frame, but then consumes this byte
 * as part of the frame, which reveals the truncation.
 */
const SENTINEL = Uint8Array.of(0);

/**
 * If a frame ends exactly where its output buffer ends, Node 22 and 24.11 append one of these: an empty frame, without or with a
 * checksum. Earlier releases and clients on those versions have written such data.
 */
const EMPTY_FRAMES = ['28b52ffd2000010000', '28b52ffd240001000099e9d851'].map((hex) => Buffer.from(hex, 'hex'));

/** What Node returns with the option `info`. */
interface WithInfo {
  readonly buffer: Buffer;
  /** `bytesWritten` is the number of input bytes consumed. */
  readonly engine: { readonly bytesWritten: number };
}

/** Uses the fastest level, at which the zstd window is at most 512 KiB. With `isChecked`, a zstd frame ends with a checksum. */
export function compress(bytes: Uint8Array, coding: Coding, isChecked = false): Uint8Array {
  const { Z_BEST_SPEED, ZSTD_c_compressionLevel, ZSTD_c_checksumFlag } = zlib.constants;
  if (coding === 'gzip') return zlib.gzipSync(bytes, { level: Z_BEST_SPEED });
  const params = { [ZSTD_c_compressionLevel]: 1, ...(isChecked && { [ZSTD_c_checksumFlag]: 1 }) };
  const chunkSize = Math.max(CHUNK_BYTES_MIN, bytes.length >> 1);
  const frame = zlib.zstdCompressSync(bytes, { params, chunkSize });
  if (withoutEmptyFrame(frame) === frame) return frame;
  // Node seems to have appended an empty frame. But those bytes could also be the end of the real frame, so compress
  // again instead of cutting them off. No frame can fill this larger buffer, so Node appends nothing this time.
  return zlib.zstdCompressSync(bytes, { params, chunkSize: 2 * (bytes.length + CHUNK_BYTES_MIN) });
}

/** Removes what looks like an appended empty frame. Returns the same array if there is none. */
export function withoutEmptyFrame(bytes: Uint8Array): Uint8Array {
  const emptyFrame = EMPTY_FRAMES.find((one) => bytes.length > one.length && one.equals(bytes.subarray(-one.length)));
  return emptyFrame ? bytes.subarray(0, -emptyFrame.length) : bytes;
}

/**
 * Decompresses the bytes. For zstd, only exactly one complete frame is accepted, because Node before
 * version 26 ignores anything after the first frame.
 */
export function expand(bytes: Uint8Array, coding: Coding, maxOutputLength: number): DecompressedUpload {
  const content = expandExactly(bytes, coding, maxOutputLength);
  const frame = content === 'damaged' && coding === 'zstd' ? withoutEmptyFrame(bytes) : bytes;
  return frame === bytes ? content : expandExactly(frame, coding, maxOutputLength);
}

function expandExactly(bytes: Uint8Array, coding: Coding, maxOutputLength: number): DecompressedUpload {
  try {
    if (coding === 'gzip') return zlib.gunzipSync(bytes, { maxOutputLength });
    const { buffer, engine } = readFrame(Buffer.concat([bytes, SENTINEL]), maxOutputLength);
    return engine.bytesWritten === bytes.length ? buffer : 'damaged';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'damaged';
  }
}

/**
 * Works around a bug: if the content's size is a multiple of the output buffer's size, Node 22 and 24.11 read past the
 * frame and fail on `SENTINEL`. The first attempt uses buffers of 16 KiB + 1, because round sizes are common. If it
 * fails, the second uses 16 KiB. No content size below 256 MiB is a multiple of both. Retrying without `SENTINEL`
 * instead would accept a frame followed by part of another frame.
 */
function readFrame(input: Uint8Array, maxOutputLength: number): WithInfo {
  const read = (chunkSize: number) =>
    zlib.zstdDecompressSync(input, { chunkSize, maxOutputLength, info: true }) as unknown as WithInfo;
  try {
    return read(CHUNK_BYTES + 1);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ZSTD_error_prefix_unknown') throw error;
    return read(CHUNK_BYTES);
  }
}

/**
 * Decompresses without the checks of `expand`. Only for frames that a node created, and whose checksum was verified.
 */
export function decompress({ frame, plainBytes }: Frame): Uint8Array {
  if (!hasZstd) return decompressInJavaScript(frame, new Uint8Array(plainBytes));
  // With a spare byte, Node detects the end without allocating another buffer.
  return zlib.zstdDecompressSync(frame, { chunkSize: CHUNK_BYTES_MIN + plainBytes });
}
