import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { xxh64 } from '@node-rs/xxhash';
import { Decompress } from 'fzstd';
import { expand, hasZstd, withoutEmptyFrame } from '../compression/codings.ts';

/** More than any object has. A damaged or foreign one must not fill the memory. */
const OBJECT_BYTES_MAX = 256 * 1024 * 1024;
/** The thread waits for the event loop after each buffer of its output. */
const chunkSize = 2 * 1024 * 1024;
const GZIP_FIRST_BYTE = 0x1f;

/**
 * Uses zstd. Node 20 has only gzip, which is slower. This runs in one of Node's four threads, which also sync the disk. In a thread of
 * `ThreadedCompressor` it would hold up reads of large values.
 */
export function compressObject(bytes: Uint8Array): Promise<Buffer> {
  const { Z_BEST_SPEED, ZSTD_c_compressionLevel, ZSTD_c_checksumFlag } = zlib.constants;
  if (!hasZstd) return promisify(zlib.gzip)(bytes, { chunkSize, level: Z_BEST_SPEED });
  const params = { [ZSTD_c_compressionLevel]: 1, [ZSTD_c_checksumFlag]: 1 };
  return promisify(zlib.zstdCompress)(bytes, { chunkSize, params });
}

/** `undefined` if the object is damaged. */
export function decompressObject(bytes: Uint8Array): Uint8Array | undefined {
  const coding = bytes[0] === GZIP_FIRST_BYTE ? 'gzip' : 'zstd';
  if (coding === 'zstd' && !hasZstd) return decompressInJavaScript(withoutEmptyFrame(bytes));
  const content = expand(bytes, coding, OBJECT_BYTES_MAX);
  return typeof content === 'string' ? undefined : content;
}

/** fzstd ignores the checksum that ends a frame: the low four bytes of the XXH64 of its content (RFC 8878, 3.1.1). */
function decompressInJavaScript(frame: Uint8Array): Uint8Array | undefined {
  const parts: Uint8Array[] = [];
  let bytes = 0;
  const reader = new Decompress((part) => {
    bytes += part.length;
    if (bytes > OBJECT_BYTES_MAX) throw new RangeError('the object is too large');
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
