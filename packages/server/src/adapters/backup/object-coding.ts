// Compresses and decompresses backup objects.

import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { xxh64 } from '@node-rs/xxhash';
import { Decompress } from 'fzstd';
import { expand, hasZstd, withoutEmptyFrame } from '../compression/codings.ts';

/** Larger than any object. A corrupt object, or one that Meridian did not write, must not exhaust memory. */
const OBJECT_BYTES_MAX = 256 * 1024 * 1024;
/** Large, because the compression thread waits for the event loop after each output buffer. */
const chunkSize = 2 * 1024 * 1024;
const GZIP_FIRST_BYTE = 0x1f;

/**
 * Uses zstd, or the slower gzip on Node 20, which has no zstd. Runs on one of Node's four pool threads, which
 * also sync the disk. On a `ThreadedCompressor` thread it would delay reads of large values.
 */
export function compressObject(bytes: Uint8Array): Promise<Buffer> {
  const { Z_BEST_SPEED, ZSTD_c_compressionLevel, ZSTD_c_checksumFlag } = zlib.constants;
  if (!hasZstd) return promisify(zlib.gzip)(bytes, { chunkSize, level: Z_BEST_SPEED });
  const params = { [ZSTD_c_compressionLevel]: 1, [ZSTD_c_checksumFlag]: 1 };
  return promisify(zlib.zstdCompress)(bytes, { chunkSize, params });
}

/** Returns `undefined` if the object is corrupt. */
export function decompressObject(bytes: Uint8Array): Uint8Array | undefined {
  const coding = bytes[0] === GZIP_FIRST_BYTE ? 'gzip' : 'zstd';
  if (coding === 'zstd' && !hasZstd) return decompressInJavaScript(withoutEmptyFrame(bytes));
  const content = expand(bytes, coding, OBJECT_BYTES_MAX);
  return typeof content === 'string' ? undefined : content;
}

/**
 * Decompresses zstd where Node cannot. fzstd ignores the checksum that ends a frame, so this function verifies it: the
 * low four bytes of the XXH64 of the content (RFC 8878, 3.1.1).
 */
function decompressInJavaScript(frame: Uint8Array): Uint8Array | undefined {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  const reader = new Decompress((part) => {
    bytes += part.length;
    if (bytes > OBJECT_BYTES_MAX)
      throw new RangeError(
        `the backup object decompresses to more than ${OBJECT_BYTES_MAX} bytes, so it is corrupt; run "meridian backup verify"`,
      );
    parts.push(part.slice());
  });
  try {
    reader.push(frame, true);
    const content = Buffer.concat(parts);
    const checksum = Buffer.from(frame.subarray(-4)).readUInt32LE();
    return BigInt.asUintN(32, xxh64(content)) === BigInt(checksum) ? content : undefined;
  } catch {
    return undefined;
  }
}
