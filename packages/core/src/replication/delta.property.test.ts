// @module-tag ci

import { createHash } from 'node:crypto';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { MalformedBytes } from '../base/bytes.ts';
import { computeBlockSums, computeDeltaFromSums } from './block-sums.ts';
import { applyDelta, computeDelta } from './delta.ts';

const hash = (bytes: Uint8Array) => createHash('sha256').update(bytes).digest().readBigUInt64BE();
const noise = (seed: number, outputLength: number) =>
  new Uint8Array(createHash('shake256', { outputLength }).update(`${seed}`).digest());
const BYTES_MAX = 1_000_000;

/** A value, and the same after a few small insertions and removals. */
const edited = fc
  .tuple(
    fc.nat(),
    fc.integer({ min: 2_000, max: 40_000 }),
    fc.array(fc.tuple(fc.nat(), fc.nat(20), fc.uint8Array({ maxLength: 20 })), { maxLength: 4 }),
  )
  .map(([seed, length, edits]) => {
    const base = noise(seed, length);
    const target = [...base];
    for (const [at, removed, added] of edits) target.splice(at % target.length, removed, ...added);
    return { base, target: Uint8Array.from(target) };
  });

describe('a delta from block sums', () => {
  it('brings back the target, and takes a few blocks for each change', async () => {
    await fc.assert(
      fc.property(edited, ({ base, target }) => {
        const delta = computeDeltaFromSums(computeBlockSums(base), target, hash);
        expect(delta.length).toBeLessThan(16 * Math.sqrt(base.length));
        expect(hash(applyDelta(base, delta, hash, BYTES_MAX) as Uint8Array)).toBe(hash(target));
      }),
    );
  });

  it('works between empty, short, uniform and unrelated values', () => {
    const values = [new Uint8Array(), noise(1, 63), noise(1, 64), new Uint8Array(9_000), noise(2, 9_000)];
    for (const base of values)
      for (const target of values) {
        const delta = computeDeltaFromSums(computeBlockSums(base), target, hash);
        expect(delta.length).toBeLessThan(base === target ? 150 : target.length + 20);
        expect(hash(applyDelta(base, delta, hash, BYTES_MAX) as Uint8Array)).toBe(hash(target));
      }
  });

  it('rejects blocks without a length', () => {
    expect(() => computeDeltaFromSums(new Uint8Array(5), noise(1, 100), hash)).toThrow(MalformedBytes);
  });
});

describe('a delta', () => {
  it('brings back the target, and takes little more than the changes', async () => {
    await fc.assert(
      fc.property(edited, ({ base, target }) => {
        const delta = computeDelta(base, target, hash) as Uint8Array;
        expect(delta.length).toBeLessThan(600);
        expect(hash(applyDelta(base, delta, hash, BYTES_MAX) as Uint8Array)).toBe(hash(target));
      }),
    );
  });

  it('never gives other bytes if it or its base is corrupt', async () => {
    await fc.assert(
      fc.property(edited, fc.boolean(), fc.nat(), fc.nat(255), ({ base, target }, isInBase, at, byte) => {
        const [delta, held] = [computeDelta(base, target, hash) as Uint8Array, base.slice()];
        const corrupt = isInBase ? held : delta;
        corrupt[at % corrupt.length] = byte;
        expect(hash(applyDelta(held, delta, hash, BYTES_MAX) ?? target)).toBe(hash(target));
      }),
    );
  });

  it('is not made for unrelated values, and not applied beyond the limit', () => {
    const base = noise(1, 5_000);
    expect(computeDelta(base, noise(2, 5_000), hash)).toBeUndefined();
    expect(applyDelta(base, computeDelta(base, base, hash) as Uint8Array, hash, 4_999)).toBeUndefined();
  });
});
