import { constants, zstdCompressSync } from 'node:zlib';
import { decompress, expand } from '@meridian/server/adapters/compression/codings';
import type { Clock } from '@meridian/server/ports/clock';
import type { Compressor } from '@meridian/server/ports/compressor';

const AT_ONCE_BYTES_MAX = 32 * 1024;
const THREAD_MS = 5;

/** Real zstd without threads. Nodes with different levels make different bytes of one value, as versions of zstd do. */
export function simulatedCompressor(clock: Clock, level: number): Compressor {
  const zstd = (bytes: Uint8Array): Uint8Array =>
    zstdCompressSync(bytes, { params: { [constants.ZSTD_c_compressionLevel]: level } });
  const whenDone = <Result>(bytes: number, result: Result): Result | Promise<Result> =>
    bytes <= AT_ONCE_BYTES_MAX ? result : new Promise((resolve) => void clock.timer(THREAD_MS, () => resolve(result)));
  return {
    compress: (bytes) => whenDone(bytes.length, zstd(bytes)),
    decompressUpload: expand,
    decompress: (frames) =>
      whenDone(Math.max(0, ...frames.map(({ plainBytes }) => plainBytes)), frames.map(decompress)),
    synchronous: { zstd, decompress },
  };
}
