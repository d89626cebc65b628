import { expect, it } from 'vitest';
import { StoreFullError } from '../../ports/store.ts';
import { stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import {
  isAheadOfDisk,
  matchOwnSegment,
  type OwnSegment,
  recordSegments,
  unfinishedChainEnds,
} from './own-segments.ts';

const segmentAt = (atMs: number, isEnd = true) =>
  stub<OwnSegment>({ copy: 1, upTo: 5, beganAt: 3, landmarks: [2], atMs, isEnd });

it('a store knows its last segments for each target, and notices one from after the time of its disk', () =>
  onStore(async ({ store }) => {
    await recordSegments(store, 'other', [segmentAt(100, false)]);
    for (let atMs = 1; atMs <= 7; atMs++) await recordSegments(store, 'bucket', [segmentAt(atMs, atMs === 7)]);
    await recordSegments(store, 'bucket', [segmentAt(7)]);
    expect([1, 2, 8, 100].map((atMs) => matchOwnSegment(store, segmentAt(atMs)))).toEqual([
      undefined,
      segmentAt(2),
      undefined,
      segmentAt(100),
    ]);
    expect([1, 7, 8].map((atMs) => isAheadOfDisk(store, 'bucket', segmentAt(atMs)))).toEqual([false, false, true]);
    expect(unfinishedChainEnds(store)).toMatchObject([{ target: 'other' }]);
  }));

it('a full disk does not stop its backup, but an unknown error does', async () => {
  const failingWith = (error: Error) =>
    recordSegments(stub({ queue: { updateFirst: () => Promise.reject(error) } }), 'bucket', []);
  await expect(failingWith(new StoreFullError())).resolves.toBeUndefined();
  await expect(failingWith(new TypeError())).rejects.toThrow(TypeError);
});
