import { expect, it } from 'vitest';
import { Demand } from './demand.ts';

function newDemand() {
  const now = { ms: 0 };
  const catalog = new Map([['shop', {}]]);
  const demand = new Demand({ catalog, clock: { monotonicMs: () => now.ms } } as never);
  const use = (key: string, times: number) => {
    for (let count = 0; count < times; count++) demand.sampleKeyAccess('shop', key);
  };
  return { demand, now, catalog, use, busiest: () => demand.hottestKeys().map(({ key }) => key) };
}

it('keeps stats only for namespaces that exist', () => {
  const { demand, catalog, use, busiest } = newDemand();
  for (const name of ['shop', 'shop', 'later']) demand.countOperations(name, 'write', 2);
  catalog.set('later', {});
  expect(demand.byNamespace()).toEqual([['shop', { read: 0, write: 4, failed: 0 }]]);
  use('hot', 200);
  catalog.clear();
  expect([demand.byNamespace(), busiest()]).toEqual([[], []]);
});

it('finds the hot keys and their rates among many rare ones', () => {
  const { demand, now, use, busiest } = newDemand();
  use('warm', 1_000);
  for (let at = 0; at < 20_000; at++) use(`rare-${at}`, 1);
  use('hot', 4_000);
  now.ms = 20_000;
  expect(busiest()).toEqual(['hot', 'warm']);
  expect(demand.hottestKeys()[0]?.perSecond).toBeCloseTo(200, -2);
});

it.each([[[30_000, 59_999]], [[]]])(
  'lists at most 100 keys, and forgets them after a minute, if asked at %j',
  (timesMs) => {
    const { now, use, busiest } = newDemand();
    for (let at = 0; at <= 100; at++) use(`${at}`, 100);
    for (now.ms of timesMs) expect(busiest()).toHaveLength(100);
    now.ms = 60_000;
    expect(busiest()).toEqual([]);
  },
);
