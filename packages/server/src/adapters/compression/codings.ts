import * as zlib from 'node:zlib';
import type { Frame } from '@meridian/core/record/values/compressed-value';
import { decompress as unpackInJavaScript } from 'fzstd';
import type { Coding, Expanded } from '../../ports/compressor.ts';

/** Calls of zstd and gzip. All are synchronous, because the asynchronous functions of `node:zlib` share four threads with the syncs of the disk. */

/** zstd came with Node 22.15. */
export const hasZstd = 'zstdCompressSync' in zlib;

/** Node's buffers for the output must have this size at least. */
const CHUNK_BYTES_MIN = 64;
/** The size that they have by default. */
const CHUNK_BYTES = 16 * 1024;
/** Node 22 accepts a frame whose end is missing. It then reads this byte, which follows the frame, as a part of it, and that shows. */
const END = Uint8Array.of(0);

/**
 * If a frame ends exactly where its output buffer ends, Node 22 and 24.11 append one of these: an empty frame, without or with a
 * checksum. Earlier releases and clients on those versions have written such data.
 */
const EMPTY_FRAMES = ['28b52ffd2000010000', '28b52ffd240001000099e9d851'].map((hex) => Buffer.from(hex, 'hex'));

/** What Node returns with the option `info`. */
interface WithInfo {
  readonly buffer: Buffer;
  /** `bytesWritten`: how much of its input it has taken. */
  readonly engine: { readonly bytesWritten: number };
}

/** Uses the fastest level, at which zstd has a window of at most 512 KiB. With `isChecked`, a frame of zstd ends with a checksum. */
export function compress(bytes: Uint8Array, coding: Coding, isChecked = false): Uint8Array {
  const { Z_BEST_SPEED, ZSTD_c_compressionLevel, ZSTD_c_checksumFlag } = zlib.constants;
  if (coding === 'gzip') return zlib.gzipSync(bytes, { level: Z_BEST_SPEED });
  const params = { [ZSTD_c_compressionLevel]: 1, ...(isChecked && { [ZSTD_c_checksumFlag]: 1 }) };
  const chunkSize = Math.max(CHUNK_BYTES_MIN, bytes.length >> 1);
  const frame = zlib.zstdCompressSync(bytes, { params, chunkSize });
  if (withoutEmptyFrame(frame) === frame) return frame;
  // Those bytes could also be the end of the content, so they are not cut off. No frame fills this buffer.
  return zlib.zstdCompressSync(bytes, { params, chunkSize: 2 * (bytes.length + CHUNK_BYTES_MIN) });
}

/** Removes what looks like an appended empty frame. Returns the same array if there is none. */
export function withoutEmptyFrame(bytes: Uint8Array): Uint8Array {
  const empty = EMPTY_FRAMES.find((one) => bytes.length > one.length && one.equals(bytes.subarray(-one.length)));
  return empty ? bytes.subarray(0, -empty.length) : bytes;
}

/** Of zstd, only one whole frame is accepted: Node before version 26 ignores what follows the first. */
export function expand(bytes: Uint8Array, coding: Coding, maxOutputLength: number): Expanded {
  const content = expandWhole(bytes, coding, maxOutputLength);
  const frame = content === 'damaged' && coding === 'zstd' ? withoutEmptyFrame(bytes) : bytes;
  return frame === bytes ? content : expandWhole(frame, coding, maxOutputLength);
}

function expandWhole(bytes: Uint8Array, coding: Coding, maxOutputLength: number): Expanded {
  try {
    if (coding === 'gzip') return zlib.gunzipSync(bytes, { maxOutputLength });
    const { buffer, engine } = readFrame(Buffer.concat([bytes, END]), maxOutputLength);
    return engine.bytesWritten === bytes.length ? buffer : 'damaged';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'damaged';
  }
}

/**
 * If the content ends exactly where a buffer for it ends, Node 22 and 24.11 read on behind the frame, and fail on `END`. So the
 * buffers have an odd size, which full blocks are no multiple of, and a second try has another size. No content below
 * 256 MiB is a multiple of both. A second try without `END` would accept a frame with a part of another behind it.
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

/** Only for frames that a node has made, and whose checksum was checked. */
export function decompress({ frame, plainBytes }: Frame): Uint8Array {
  if (!hasZstd) return unpackInJavaScript(frame, new Uint8Array(plainBytes));
  // With a byte to spare, Node sees the end without another buffer.
  return zlib.zstdDecompressSync(frame, { chunkSize: CHUNK_BYTES_MIN + plainBytes });
}
