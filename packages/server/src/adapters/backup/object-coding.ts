// Compresses and decompresses backup objects.

import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { expand } from '../compression/codings.ts';

/** Larger than any object. A corrupt object, or one that Meridian did not write, must not exhaust memory. */
const OBJECT_BYTES_MAX = 256 * 1024 * 1024;
/** Large, because the compression thread waits for the event loop after each output buffer. */
const chunkSize = 2 * 1024 * 1024;
const GZIP_FIRST_BYTE = 0x1f;

/**
 * Runs on one of Node's four pool threads, which also sync the disk. On a `ThreadedCompressor` thread it would delay
 * reads of large values.
 */
export function compressObject(bytes: Uint8Array): Promise<Buffer> {
  const { ZSTD_c_compressionLevel, ZSTD_c_checksumFlag } = zlib.constants;
  const params = { [ZSTD_c_compressionLevel]: 1, [ZSTD_c_checksumFlag]: 1 };
  return promisify(zlib.zstdCompress)(bytes, { chunkSize, params });
}

/** Returns `undefined` if the object is corrupt. Releases that ran on Node 20 wrote gzip. */
export function decompressObject(bytes: Uint8Array): Uint8Array | undefined {
  const coding = bytes[0] === GZIP_FIRST_BYTE ? 'gzip' : 'zstd';
  const content = expand(bytes, coding, OBJECT_BYTES_MAX);
  return typeof content === 'string' ? undefined : content;
}
