import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { HttpResponse } from '../http/messages.ts';
import { BetterNode } from './better-node.ts';

const BEHIND = { reach: 0.5, stalenessMs: 4_000 };

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

it('searches only while the watch is left behind, ever more seldom until its reach changes', async () => {
  const connect = vi.fn(() => Promise.reject(new Error('No node is better.')));
  const better = new BetterNode(connect, vi.fn());
  const searchesAfter = async (ms: number, freshness = BEHIND): Promise<number> => {
    await vi.advanceTimersByTimeAsync(ms);
    better.onFreshness(freshness);
    return connect.mock.calls.length;
  };
  expect(await searchesAfter(0, { ...BEHIND, reach: 1 })).toBe(0);
  expect(await searchesAfter(0, { ...BEHIND, stalenessMs: 3_999 })).toBe(0);
  expect([await searchesAfter(0), await searchesAfter(2_000), await searchesAfter(3_999)]).toEqual([1, 2, 2]);
  expect(await searchesAfter(0, { ...BEHIND, reach: 0.25 })).toBe(3);
});

it('searches once at a time, and closes a stream that comes after the end', async () => {
  const [cancel, onFound] = [vi.fn(), vi.fn()];
  const better = new BetterNode(async () => ({ stream: new ReadableStream({ cancel }) }) as HttpResponse, onFound);
  better.onFreshness(BEHIND);
  better.onFreshness(BEHIND);
  better.end();
  await vi.advanceTimersByTimeAsync(0);
  expect(cancel).toHaveBeenCalledOnce();
  expect(onFound).not.toHaveBeenCalled();
});
