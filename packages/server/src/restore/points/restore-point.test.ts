import { type Sequence, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { obsoleteSegments } from '@meridian/core/protocol/backup-names';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Segment } from '../../node/backup/listing.ts';
import { findRestorePointAt, hasAllSegments, restorePointRange } from './restore-point.ts';

const HOUR_MS = 3_600_000;

function segment(store: string, copy: number, after: number, upTo: number, atMs: number, isEnd = true): Segment {
  const range = { after: after as Sequence, upTo: upTo as Sequence };
  return { store: store as StoreId, copy, epoch: 0, ...range, atMs, isEnd, object: { name: `${atMs}`, bytes: 1 } };
}

const SEGMENTS = [
  segment('us.a', 10, 0, 5, 11, false),
  segment('us.a', 10, 5, 9, 12),
  segment('us.a', 10, 9, 12, 20),
  segment('us.a', 30, 0, 4, 31, false),
  segment('eu.a', 10, 0, 7, 13),
];

describe('a moment to restore', () => {
  const upToAt = (timeMs: number) =>
    findRestorePointAt(SEGMENTS, timeMs).map(({ store, segments }) => [store, ...segments.map(({ upTo }) => upTo)]);

  it('has the last complete state of each store before it', () => {
    expect(upToAt(11)).toEqual([]);
    expect(upToAt(12)).toEqual([['us', 5, 9]]);
    expect(upToAt(19)).toEqual([
      ['us', 5, 9],
      ['eu', 7],
    ]);
    // The copy that began last is not complete.
    expect(upToAt(99)).toEqual([
      ['us', 5, 9, 12],
      ['eu', 7],
    ]);
  });

  it('leaves out the summaries that an idle store added later', () => {
    const idle = [segment('us.a', 10, 0, 5, 11), segment('us.a', 10, 5, 5, 20), segment('us.a', 10, 5, 5, 30)];
    expect(findRestorePointAt(idle, 25)[0]?.segments).toEqual(idle.slice(0, 2));
    // For the latest state, a later date only means that a clock was ahead.
    expect(findRestorePointAt(idle, 25, true)[0]?.segments).toEqual(idle);
  });

  it('may be any from the first to the last segment of a pack', () => {
    const pack = { ...segment('us.a', 10, 0, 9, 50), pack: { fromMs: 20, segments: 3 } };
    expect(restorePointRange([pack])).toEqual({ fromMs: 20, untilMs: 50, moments: 3 });
  });

  it('has the new disk of a store, and not the lost one', () => {
    const replaced = [...SEGMENTS, segment('us.b', 40, 0, 2, 41)];
    expect(findRestorePointAt(replaced, 41).map(({ id }) => id)).toEqual(['us.b', 'eu.a']);
    expect(findRestorePointAt(replaced, 40).map(({ id }) => id)).toEqual(['us.a', 'eu.a']);
  });

  it('leaves out stores that had left the cluster', () => {
    const later = segment('eu.a', 10, 7, 8, 20 + 25 * HOUR_MS);
    expect(findRestorePointAt([...SEGMENTS, later], later.atMs).map(({ store }) => store)).toEqual(['eu']);
  });

  it('is not whole if the objects just before that time are missing', () => {
    const gap = [segment('us.a', 10, 0, 5, 11), segment('us.a', 10, 9, 12, HOUR_MS)];
    expect([12, HOUR_MS - 1].map((timeMs) => findRestorePointAt(gap, timeMs).every(hasAllSegments))).toEqual([
      true,
      false,
    ]);
  });

  it('is the end of the copy if the latest is wanted, though a clock was ahead before', () => {
    const ahead = [segment('us.a', 10, 0, 5, 90), segment('us.a', 10, 5, 9, 20)];
    expect(findRestorePointAt(ahead, 99, true)).toMatchObject([{ atMs: 20, segments: ahead }]);
  });

  it('is not whole if an object is missing', () => {
    const [us] = findRestorePointAt(SEGMENTS, 99);
    if (!us) throw new Error('no store');
    expect(hasAllSegments(us)).toBe(true);
    for (const missing of us.segments.slice(0, -1))
      expect(hasAllSegments({ ...us, segments: us.segments.filter((one) => one !== missing) })).toBe(false);
  });
});

/** Copies of two stores and their former disks, each with some complete states. */
const backups = fc
  .array(fc.tuple(fc.constantFrom('us.a', 'us.b', 'eu.a'), fc.array(fc.boolean(), { minLength: 1, maxLength: 4 })), {
    maxLength: 8,
  })
  .map((copies) => {
    let nowMs = 1;
    return copies.flatMap(([store, ends]) => {
      const copy = ++nowMs;
      return ends.map((isEnd, at) => segment(store, copy, at, at + 1, ++nowMs, isEnd));
    });
  });

describe('what is pruned', () => {
  it('is needed by no moment that is kept', async () => {
    await fc.assert(
      fc.property(backups, fc.nat(50), (segments, fromMs) => {
        const needless = obsoleteSegments(segments, fromMs);
        const left = segments.filter((one) => !needless.includes(one));
        const stateAt = (of: readonly Segment[], timeMs: number) =>
          new Map(findRestorePointAt(of, timeMs).map((point) => [point.store, point]));
        for (let timeMs = fromMs; timeMs <= 50; timeMs++)
          expect(stateAt(left, timeMs)).toEqual(stateAt(segments, timeMs));
        // A copy may be under way.
        for (const name of new Set(segments.map(({ store }) => storeNameOf(store))))
          expect(left.some(({ store }) => storeNameOf(store) === name)).toBe(true);
      }),
    );
  });

  it('leaves whole copies if it is cut off', async () => {
    await fc.assert(
      fc.property(backups, fc.nat(50), fc.nat(8), (segments, fromMs, count) => {
        const removed = obsoleteSegments(segments, fromMs).slice(0, count);
        const left = segments.filter((one) => !removed.includes(one));
        for (let timeMs = 0; timeMs <= 50; timeMs++)
          expect(findRestorePointAt(left, timeMs).every(hasAllSegments)).toBe(true);
      }),
    );
  });

  it('is no copy that another node may be making', () => {
    const two = [...SEGMENTS, segment('us.a', 40, 0, 6, 42, false), segment('us.a', 41, 0, 7, 43)];
    expect(obsoleteSegments(two, 35).map(({ copy }) => copy)).not.toContain(40);
  });

  it('is the rest', () => {
    const old = [...SEGMENTS, segment('us.a', 30, 4, 6, 32), segment('us.a', 50, 0, 6, 51)];
    expect(obsoleteSegments(old, 52).map(({ copy }) => copy)).toEqual([30, 30, 10, 10, 10]);
    expect(obsoleteSegments(old, 40).map(({ copy }) => copy)).toEqual([10, 10, 10]);
    expect(obsoleteSegments(old, 20)).toEqual([]);
  });
});
