import { describe, expect, it } from 'vitest';
import { Batcher, type BatcherOptions } from './batcher.ts';

function newBatcher(options: Partial<BatcherOptions<number, number>> = {}) {
  const batches: (readonly number[])[] = [];
  const batcher = new Batcher<number, number>({
    clock: { soon: (fire) => queueMicrotask(fire) },
    itemsMax: () => 3,
    send: async (items) => {
      batches.push(items);
      return items.map((item) => item * 2);
    },
    ...options,
  });
  return { batcher, batches };
}

describe('a batcher', () => {
  it('sends the items of one tick together, and gives each its own result', async () => {
    const { batcher, batches } = newBatcher();
    expect(await Promise.all([1, 2, 3].map((item) => batcher.submit(item)))).toEqual([2, 4, 6]);
    expect(await batcher.submit(4)).toBe(8);
    expect(batches).toEqual([[1, 2, 3], [4]]);
  });

  it('divides what exceeds the number of items', async () => {
    const { batcher, batches } = newBatcher();
    expect(await Promise.all([1, 2, 3, 4, 5, 6, 7].map((item) => batcher.submit(item)))).toEqual([
      2, 4, 6, 8, 10, 12, 14,
    ]);
    expect(batches).toEqual([[1, 2, 3], [4, 5, 6], [7]]);
  });

  it('divides what exceeds the bytes, and sends an item that is larger by itself', async () => {
    const { batcher, batches } = newBatcher({ bytesMax: 10 });
    await Promise.all([5, 5, 1, 30, 2].map((bytes) => batcher.submit(bytes, bytes)));
    expect(batches).toEqual([[5, 5], [1], [30], [2]]);
  });

  it('rejects only the items of the batch that failed', async () => {
    const { batcher } = newBatcher({
      itemsMax: () => 1,
      send: (items) => (items[0] === 1 ? Promise.reject(new Error('lost')) : Promise.resolve(items)),
    });
    const responses = await Promise.allSettled([1, 2].map((item) => batcher.submit(item)));
    expect(responses.map(({ status }) => status)).toEqual(['rejected', 'fulfilled']);
  });

  it('returns undefined if a batch has no result', async () => {
    const { batcher } = newBatcher({ send: () => Promise.resolve(undefined) });
    expect(await batcher.submit(1)).toBeUndefined();
  });
});
