// What a call costs that begins just after another region's write, of which its own region has not heard yet.

import { expect, it } from 'vitest';
import { optionsOf, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { rttMs } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { type Applications, withApplications } from './applications.ts';

const NAMESPACE = 'guesses';
const ADD = "return redis.call('SET', KEYS[1], redis.call('GET', KEYS[1]) + 1)";

type Call = (world: Applications, key: string, see: (value?: number) => number) => Promise<unknown>;

const CALLS: Readonly<Record<string, Call>> = {
  update: (world, key, see) => world.client('ap', NAMESPACE).update<number>(key, (value) => see(value) + 1),
  'update that throws at first': (world, key, see) =>
    world.client('ap', NAMESPACE).update<number>(key, (value) => (see(value) < 10 ? expect.unreachable() : 11)),
  transaction: (world, key, see) =>
    world.client('ap', NAMESPACE).transaction(async (tx) => tx.put(key, see(await tx.get<number>(key)) + 1)),
  'transaction that only reads': (world, key, see) =>
    world.client('ap', NAMESPACE).transaction(async (tx) => see(await tx.get<number>(key))),
  script: (world, key) => world.redis('ap', NAMESPACE)(['EVAL', ADD, '1', key]),
  'MULTI of 2 INCR': (world, key) =>
    world.redis('ap', NAMESPACE)(['MULTI'], ['INCR', key], ['INCR', `${key} too`], ['EXEC']),
};

it('a wrong guess changes no result, and keeps its number of round trips', { tags: 'ci' }, async () => {
  const told: Record<string, string> = {};
  await withApplications(THREE_REGIONS, async (world) => {
    const { cluster } = world;
    const { time } = cluster;
    await cluster.node('us-1').service.namespaces.put(NAMESPACE, { mode: 'strong' }, optionsOf());
    await time.sleep(3_000);
    const writer = world.client('eu', NAMESPACE);
    for (const [key, call] of Object.entries(CALLS)) {
      await writer.put(key, 1);
      await time.sleep(1_000);
      await writer.put(key, 10);
      const [startMs, seen] = [time.nowMs, [] as number[]];
      await call(world, key, (value = 0) => seen.push(value) && value);
      const trips = Math.floor((2 * (time.nowMs - startMs)) / rttMs('ap', 'us')) / 2;
      told[key] = `${trips} trips, saw [${seen.join()}], left ${String((await writer.get(key))?.value)}`;
    }
  });
  expect(told).toEqual({
    update: '3 trips, saw [1,10], left 11',
    'update that throws at first': '2 trips, saw [1,10], left 11',
    transaction: '5 trips, saw [1,10], left 11',
    'transaction that only reads': '2 trips, saw [1,10], left 10',
    script: '3 trips, saw [], left 11',
    'MULTI of 2 INCR': '5 trips, saw [], left 11',
  });
});
