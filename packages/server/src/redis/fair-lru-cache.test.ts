import { describe, expect, it } from 'vitest';
import { FairLruCache } from './fair-lru-cache.ts';

describe('what a node remembers for its clients', () => {
  it('is taken from the one who has most, the oldest first', () => {
    const entries = new FairLruCache(3);
    for (const name of ['a1', 'b1', 'b2', 'b3', 'c1']) entries.set(name.slice(0, 1), name, name);
    expect(['a1', 'b1', 'b2', 'b3', 'c1'].flatMap((name) => entries.get(name) ?? [])).toEqual(['a1', 'b3', 'c1']);
  });

  it('is taken from the one who has most bytes, when those are too many', () => {
    const entries = new FairLruCache(10, 10);
    for (const name of ['a1', 'a2', 'b1234', 'c12']) entries.set(name.slice(0, 1), name, name);
    expect(['a1', 'a2', 'b1234', 'c12'].flatMap((name) => entries.get(name) ?? [])).toEqual(['a1', 'a2', 'c12']);
  });

  it('has room for a newcomer when all have one entry', () => {
    const entries = new FairLruCache(2);
    for (const name of ['a', 'b', 'c']) entries.set(name, name, name);
    expect(['a', 'b', 'c'].flatMap((name) => entries.get(name) ?? [])).toEqual(['b', 'c']);
  });
});
