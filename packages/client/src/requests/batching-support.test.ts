import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { answer } from '../http/responses.testing.ts';
import { BatchingSupport } from './batching-support.ts';

const withHeader = (name: string) => answer(200, {}, { [`meridian-${name}`]: '1' });

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] }));
afterEach(() => void vi.useRealTimers());

it.each([
  [['other'], 'unknown'],
  [['region'], false],
  [['batching'], true],
  [['region', 'batching'], true],
  [['batching', 'region'], true],
  [['batching', 'ticket'], false],
])('after responses with the headers %j, a namespace has batching: %s', (names, expected) => {
  const support = new BatchingSupport();
  for (const name of names) support.onResponse('shop', withHeader(name));
  expect(support.isKnown('shop') ? support.canBatchNow('shop') : 'unknown').toBe(expected);
});

it('pauses for ten seconds, although nodes keep offering batches', () => {
  const support = new BatchingSupport();
  support.pause('shop');
  support.onResponse('shop', withHeader('batching'));
  expect(support.canBatchNow('shop')).toBe(false);
  vi.advanceTimersByTime(10_000);
  expect(support.canBatchNow('shop')).toBe(true);
});

it('lets 300 calls go before the first response, and holds later ones until a call ends', async () => {
  const support = new BatchingSupport();
  const waits = Array.from({ length: 301 }, () => support.waitIfBurstIsLarge('shop'));
  expect(waits.findIndex((wait) => wait !== undefined)).toBe(300);
  support.releaseWaitingCalls('shop');
  expect(await waits[300]).toBe(0);
});
