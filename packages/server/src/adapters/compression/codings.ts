import * as zlib from 'node:zlib';
import type { Frame } from '@meridian/core/record/values/compressed-value';
import type { Coding, DecompressedUpload } from '../../ports/compressor.ts';

/**
 * Wrappers for zstd and gzip. All are synchronous, because the asynchronous functions of `node:zlib`
 * share four pool threads with disk syncs.
 */

/** The minimum size of Node's output buffers. */
const CHUNK_BYTES_MIN = 64;

/** Uses the fastest level, at which the zstd window is at most 512 KiB. With `isChecked`, a zstd frame ends with a checksum. */
export function compress(bytes: Uint8Array, coding: Coding, isChecked = false): Uint8Array {
  const { Z_BEST_SPEED, ZSTD_c_compressionLevel, ZSTD_c_checksumFlag } = zlib.constants;
  if (coding === 'gzip') return zlib.gzipSync(bytes, { level: Z_BEST_SPEED });
  const params = { [ZSTD_c_compressionLevel]: 1, ...(isChecked && { [ZSTD_c_checksumFlag]: 1 }) };
  return zlib.zstdCompressSync(bytes, { params, chunkSize: Math.max(CHUNK_BYTES_MIN, bytes.length >> 1) });
}

/** Decompresses untrusted bytes. zstd data may have several frames, which must all be complete. */
export function expand(bytes: Uint8Array, coding: Coding, maxOutputLength: number): DecompressedUpload {
  try {
    return coding === 'gzip'
      ? zlib.gunzipSync(bytes, { maxOutputLength })
      : zlib.zstdDecompressSync(bytes, { maxOutputLength, rejectGarbageAfterEnd: true });
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE' ? 'too-large' : 'damaged';
  }
}

/**
 * Decompresses without the checks of `expand`. Only for frames that a node created, and whose checksum was verified.
 */
export function decompress({ frame, plainBytes }: Frame): Uint8Array {
  // With a spare byte, Node detects the end without allocating another buffer.
  return zlib.zstdDecompressSync(frame, { chunkSize: CHUNK_BYTES_MIN + plainBytes });
}
