import type { Sequence } from '@meridian/core/base/ids';
import { beforeEach, describe, expect, it } from 'vitest';
import { key } from '../../../../../test/conformance/store/moves.ts';
import { RowCache } from './row-cache.ts';

const rowOf = (bytes: number) => ({ sequence: 1 as Sequence, record: new Uint8Array(bytes) });
const ROW = rowOf(750);

describe('a cache of 16 kB for rows', () => {
  let cache: RowCache;
  beforeEach(() => {
    cache = new RowCache(16_000);
  });

  function fill(prefix: string, count: number): void {
    for (let at = 0; at < count; at++) cache.set(key(prefix + at), ROW);
  }

  it('keeps what is read again, and drops the rest', () => {
    fill('a', 10);
    cache.get(key('a0'));
    fill('b', 10);
    expect([cache.get(key('a0')), cache.get(key('a1'))]).toEqual([ROW, undefined]);
  });

  it.each([1, 10])('forgets the first of %i rows when that is deleted', (count) => {
    fill('a', count);
    cache.delete(key('a0'));
    expect(cache.get(key('a0'))).toBeUndefined();
  });

  it('remembers that a key has no row, but takes no row that would push out many', () => {
    cache.offer(key('absent'), null);
    cache.offer(key('large'), rowOf(1_000));
    expect([cache.get(key('absent')), cache.get(key('large'))]).toEqual([null, undefined]);
  });

  it('takes only one of 16 missed rows once it is full', () => {
    fill('a', 10);
    const missed = Array.from({ length: 32 }, (_, at) => key(`missed${at}`));
    for (const one of missed) cache.offer(one, ROW);
    expect(missed.filter((one) => cache.get(one))).toHaveLength(2);
  });
});
