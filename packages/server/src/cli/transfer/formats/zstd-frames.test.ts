import { Readable } from 'node:stream';
import { constants, zstdCompressSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { splitAtFrames } from './zstd-frames.ts';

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

const split = (...pieces: readonly Uint8Array[]) => Readable.from(splitAtFrames(Readable.from(pieces))).toArray();

it('ends a piece with each frame, wherever the pieces ended before', async () => {
  expect(await split(ALL)).toEqual(FRAMES);
  expect(Buffer.concat(await split(...Array.from(ALL, (byte) => Uint8Array.of(byte))))).toEqual(ALL);
});

it('rejects a frame that is cut anywhere, and data that is not a frame', async () => {
  for (const frame of FRAMES)
    for (let length = 1; length < frame.length; length++)
      await expect(split(ALL, frame.subarray(0, length))).rejects.toMatchObject({ code: 'Z_BUF_ERROR' });
  await expect(split(ALL, Buffer.from('more'))).rejects.toMatchObject({ code: 'ZSTD_error_prefix_unknown' });
});
