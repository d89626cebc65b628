import { constants, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import * as fc from 'fast-check';
import { decompress } from 'fzstd';
import { expect, it } from 'vitest';
import { wrapZstdFrame } from './frame-around.ts';

/** Pieces that are repeated, so that frames have blocks of all kinds, and refer back. */
const anyContent = fc
  .array(fc.tuple(fc.uint8Array({ minLength: 1, maxLength: 400 }), fc.constantFrom(1, 2, 40, 3_000)), { maxLength: 5 })
  .map((pieces) => Buffer.concat(pieces.map(([piece, times]) => Buffer.alloc(piece.length * times, piece))));
const anyText = fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes));

it('puts texts around the content of any frame, as two decoders agree', async () => {
  const settings = fc.tuple(fc.constantFrom(1, 3, 7), fc.boolean(), fc.boolean());
  await fc.assert(
    fc.property(anyText, anyContent, anyText, settings, (before, content, after, [level, hasSize, isChecked]) => {
      const params = {
        [constants.ZSTD_c_compressionLevel]: level,
        [constants.ZSTD_c_contentSizeFlag]: Number(hasSize),
        [constants.ZSTD_c_checksumFlag]: Number(isChecked),
      };
      const stored = { frame: zstdCompressSync(content, { params }), plainBytes: content.length };
      const parts = wrapZstdFrame(before.toString('latin1'), stored, after.toString('latin1')).finishedParts();
      const frame = Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part, 'latin1') : part)));
      const expected = Buffer.concat([before, content, after]);
      expect(expected.equals(zstdDecompressSync(frame))).toBe(true);
      expect(expected.equals(decompress(frame))).toBe(true);
    }),
    { numRuns: 150 },
  );
});
