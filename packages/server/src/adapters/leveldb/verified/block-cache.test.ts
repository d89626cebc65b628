import { expect, it } from 'vitest';
import { BlockCache, type CachedBlocks } from './block-cache.ts';

it('lists only blocks that nothing has overwritten, and takes few new ones once it is full', () => {
  const cache = new BlockCache(1_600);
  const blocks: CachedBlocks = new Map();
  const contentOf = (number: number) => Buffer.alloc(60 + (number % 41), `${number},`);
  let taken = 0;
  for (let number = 0; number < 800; number++) {
    const content = contentOf(number);
    cache.add(blocks, number, content.length)?.set(content);
    if (!blocks.has(number)) continue;
    taken += 1;
    expect([...blocks].filter(([at, block]) => !block.equals(contentOf(at)))).toEqual([]);
  }
  expect(blocks.size).toBeGreaterThanOrEqual(15);
  expect(taken).toBeGreaterThan(50);
  expect(taken).toBeLessThan(100);
});

it('keeps no block that would take more than a sixteenth of its room', () => {
  const cache = new BlockCache(1_600);
  const blocks: CachedBlocks = new Map();
  expect([100, 101].map((bytes) => cache.add(blocks, bytes, bytes)?.length)).toEqual([100, undefined]);
  expect([...blocks.keys()]).toEqual([100]);
});
