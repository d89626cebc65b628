import { Readable } from 'node:stream';
import { constants, zstdCompressSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { decompressed } from './decompress.ts';

const { ZSTD_c_checksumFlag, ZSTD_c_contentSizeFlag } = constants;
const FRAMES = [
  zstdCompressSync(''),
  zstdCompressSync('row\n'.repeat(100), { params: { [ZSTD_c_checksumFlag]: 1 } }),
  // It has several blocks, and some are one repeated byte.
  zstdCompressSync(Buffer.alloc(400_000), { params: { [ZSTD_c_contentSizeFlag]: 0 } }),
  zstdCompressSync(Buffer.alloc(70_000), { pledgedSrcSize: 70_000 }),
  // A frame that decoders skip.
  Buffer.from('5e2a4d18020000000102', 'hex'),
];
const ALL = Buffer.concat(FRAMES);
const CONTENT = Buffer.concat([Buffer.from('row\n'.repeat(100)), Buffer.alloc(470_000)]);

async function read(...pieces: readonly Uint8Array[]): Promise<Buffer> {
  const { bytes } = await decompressed(Readable.from(pieces), 'the file');
  return Buffer.concat(await Array.fromAsync(bytes));
}

it('reads all frames of zstd, wherever the pieces end', async () => {
  expect(CONTENT.equals(await read(ALL))).toBe(true);
  const bytes = Array.from(ALL, (byte) => Uint8Array.of(byte));
  expect(CONTENT.equals(await read(...bytes))).toBe(true);
});

it('rejects a frame that is cut anywhere, and data that is not a frame', async () => {
  for (const frame of FRAMES.slice(1))
    for (let length = 1; length < frame.length; length += 3)
      await expect(read(zstdCompressSync('a'), frame.subarray(0, length))).rejects.toThrow(/is (incomplete|corrupt)/);
  await expect(read(ALL.subarray(0, 20))).rejects.toThrow('is incomplete');
  await expect(read(ALL, Buffer.from('more'))).rejects.toThrow('is corrupt');
});
