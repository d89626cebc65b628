import { expect, it } from 'vitest';
import { compress, expand, hasZstd, withoutEmptyFrame } from './codings.ts';

const EMPTY_FRAME = Buffer.from('28b52ffd2000010000', 'hex');
const TEXT = Buffer.from('some text');
const padded = (bytes: Uint8Array) => Buffer.concat([bytes, EMPTY_FRAME]);

it('leaves an empty frame alone if nothing precedes it', () => {
  expect([withoutEmptyFrame(EMPTY_FRAME), withoutEmptyFrame(padded(TEXT))]).toEqual([EMPTY_FRAME, TEXT]);
});

it.runIf(hasZstd)('tolerates an appended empty frame only after zstd', () => {
  expect(expand(padded(compress(TEXT, 'zstd')), 'zstd', 100)).toEqual(TEXT);
  expect(expand(padded(compress(TEXT, 'gzip')), 'gzip', 100)).toBe('damaged');
});

it.runIf(hasZstd)('keeps content that ends like an empty frame', () => {
  expect(expand(compress(padded(TEXT), 'zstd'), 'zstd', 100)).toEqual(padded(TEXT));
});
