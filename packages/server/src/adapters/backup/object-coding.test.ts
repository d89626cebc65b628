import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { compressObject, decompressObject } from './object-coding.ts';

const CONTENT = Buffer.from(Array.from({ length: 9_000 }, (_none, at) => at ** 2).join());
const OBJECT = await compressObject(CONTENT);

it('reads an object to which Node 22 has added an empty frame', async () => {
  const object = Buffer.concat([OBJECT, await compressObject(Buffer.alloc(0))]);
  expect(CONTENT.equals(decompressObject(object) as Uint8Array)).toBe(true);
});

it.each([
  ['zstd', OBJECT],
  ['gzip', gzipSync(CONTENT)],
])('reads an object of %s, unless it is changed or cut off', (_coding, object) => {
  expect(object.length).toBeLessThan(CONTENT.length / 2);
  expect(CONTENT.equals(decompressObject(object) as Uint8Array)).toBe(true);
  const changed = (place: number) => object.map((byte, at) => (at === place ? byte ^ 1 : byte));
  const cut = [0, 3, object.length >> 1, object.length - 1].map((length) => object.subarray(0, length));
  for (const corrupt of [...[0, 999, object.length - 6].map(changed), ...cut])
    expect(decompressObject(corrupt)?.length).toBeUndefined();
});
