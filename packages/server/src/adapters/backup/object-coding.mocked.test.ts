// @module-tag ci

import { constants, gunzipSync, gzip, gzipSync } from 'node:zlib';
import { describe, expect, it, vi } from 'vitest';
import * as newer from './object-coding.ts';

vi.resetModules();
vi.doMock('node:zlib', () => ({ constants, gzip, gzipSync, gunzipSync }));
const older = await import('./object-coding.ts');

const CONTENT = Buffer.from(Array.from({ length: 90_000 }, (_none, at) => at ** 2).join());
const NODES = Object.entries({ 'with zstd': newer, 'without zstd': older });

it.each(NODES)(
  'a Node %s reads an object to which Node 22 has added an empty frame',
  async (_reader, { decompressObject: expandObject }) => {
    const object = Buffer.concat([await newer.compressObject(CONTENT), await newer.compressObject(Buffer.alloc(0))]);
    expect(expandObject(object)?.length).toBe(CONTENT.length);
  },
);

describe.each(NODES)('an object of a Node %s', (_writer, { compressObject }) => {
  it.each(NODES)(
    'is read by a Node %s, unless it is changed or cut off',
    async (_reader, { decompressObject: expandObject }) => {
      const object = await compressObject(CONTENT);
      expect(object.length).toBeLessThan(CONTENT.length / 2);
      expect(CONTENT.equals(expandObject(object) as Uint8Array)).toBe(true);
      const changed = (place: number) => object.map((byte, at) => (at === place ? byte ^ 1 : byte));
      const cut = [0, 3, object.length >> 1, object.length - 1].map((length) => object.subarray(0, length));
      for (const corrupt of [...[0, 999, object.length - 6].map(changed), ...cut])
        expect(expandObject(corrupt)?.length).toBeUndefined();
    },
  );
});
