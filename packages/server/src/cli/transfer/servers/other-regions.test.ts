import type { MeridianClient } from '@meridian/client/client';
import { beforeEach, expect, it, vi } from 'vitest';
import { stopTime } from '../../fixtures.testing.ts';
import { OtherRegion } from './other-regions.ts';

const newRegion = () => new OtherRegion('eu', {} as MeridianClient, async (ms) => vi.advanceTimersByTime(ms));

beforeEach(stopTime);

it.each([
  [[29_000, 58_000], 58, undefined],
  [[29_000, 60_000], 59, 'lacks some of the imported changes and is not catching up'],
])('waits for keys that arrive after %j ms for %i s', async (arrivals, seconds, problem) => {
  const [region, startMs] = [newRegion(), Date.now()];
  await region.waitUntilReplicated(arrivals, async (_client, some) => some.filter((ms) => ms > Date.now() - startMs));
  expect([Math.floor((Date.now() - startMs) / 1_000), region.problem]).toEqual([seconds, problem]);
});

it('asks a region no more after it has failed', async () => {
  const [region, ask] = [newRegion(), vi.fn(() => Promise.reject(new Error('it is down')))];
  for (const key of ['a', 'b']) await region.waitUntilReplicated([key], ask);
  expect([region.problem, ask.mock.calls.length]).toEqual(['could not be queried: it is down', 1]);
});
