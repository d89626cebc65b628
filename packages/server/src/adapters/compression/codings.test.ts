import { zstdCompressSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { compress, expand } from './codings.ts';

const TEXT = Buffer.from('some text');
const FRAME = compress(TEXT, 'zstd');

it('reads all frames of zstd', () => {
  expect(expand(Buffer.concat([FRAME, zstdCompressSync(''), FRAME]), 'zstd', 100)).toEqual(Buffer.concat([TEXT, TEXT]));
});

it('rejects a frame that is cut anywhere, also after a whole one', () => {
  for (let length = 1; length < FRAME.length; length++) {
    const part = FRAME.subarray(0, length);
    const results = [part, Buffer.concat([FRAME, part])].map((bytes) => expand(bytes, 'zstd', 100));
    expect(results, `${length} bytes`).toEqual(['damaged', 'damaged']);
  }
});

it.each([16_384, 16_385, 8 * 16_384])('reads %i bytes, which may end with an output buffer', (length) => {
  const content = Buffer.alloc(length, TEXT);
  expect(content.equals(expand(compress(content, 'zstd'), 'zstd', length) as Uint8Array)).toBe(true);
});
