// @module-tag ci

import { readFile } from 'node:fs/promises';
import { gunzipSync, gzipSync, zstdCompressSync, zstdDecompressSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { ThreadedCompressor } from './threaded-compressor.ts';

const MIB = 1024 * 1024;
const textOf = (bytes: number): Buffer =>
  Buffer.from(Array.from({ length: bytes / 8 }, (_none, at) => String(at * 7).padStart(8)).join(''));
const LARGE = textOf(8 * MIB);
const frameOf = (plain: Uint8Array) => ({ frame: zstdCompressSync(plain), plainBytes: plain.length });

describe('the compressor', () => {
  const compressor = new ThreadedCompressor();

  it('does little work at once, and much in a thread, and leaves its input whole', async () => {
    const small = textOf(4_000);
    expect(zstdDecompressSync(compressor.compress(small, 'zstd') as Uint8Array)).toEqual(small);
    expect(compressor.decompress([frameOf(small)])).toEqual([small]);
    const large = textOf(MIB);
    const frames = [frameOf(large), frameOf(small)];
    const jobs = [compressor.decompress(frames), compressor.decompressUpload(gzipSync(large), 'gzip', MIB)] as const;
    expect(jobs.every((job) => job instanceof Promise)).toBe(true);
    const [[one, two], expanded] = [await jobs[0], await jobs[1]];
    expect([one, expanded].every((bytes) => large.equals(bytes as Uint8Array))).toBe(true);
    expect(small.equals(two as Uint8Array)).toBe(true);
    expect(large.equals(gunzipSync((await compressor.compress(large, 'gzip')) as Uint8Array))).toBe(true);
    expect(large.equals(zstdDecompressSync(frames[0]?.frame as Uint8Array))).toBe(true);
  });

  it.each([1_000, 100_000])('expands nothing beyond a limit of %i bytes', async (bytesMax) => {
    expect(await compressor.decompressUpload(gzipSync(Buffer.alloc(bytesMax + 1)), 'gzip', bytesMax)).toBe('too-large');
  });

  it('compresses nothing more while its threads have enough to do', async () => {
    const results = Array.from({ length: 200 }, () => compressor.compress(LARGE, 'zstd'));
    expect(results[0]).toBeInstanceOf(Promise);
    expect(results.at(-1)).toBeUndefined();
    for (const result of results) await result;
    expect(await compressor.compress(LARGE, 'zstd')).toBeInstanceOf(Uint8Array);
  });

  it('takes none of the threads that read and sync files', async () => {
    const frame = frameOf(LARGE);
    let done = 0;
    const jobs = Array.from({ length: 12 }, async () => {
      await compressor.decompress([frame]);
      done += 1;
    });
    // Behind twelve jobs in Node's four threads, this would wait for nine of them.
    await readFile(import.meta.filename);
    expect(done).toBeLessThan(9);
    await Promise.all(jobs);
  });

  it('goes on after a job has ended its thread', async () => {
    await expect(compressor.decompress([{ frame: textOf(64), plainBytes: MIB }])).rejects.toThrow();
    expect((await compressor.decompress([frameOf(LARGE)]))[0]).toHaveLength(LARGE.length);
  });
});
