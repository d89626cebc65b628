// What an update costs on a hot key that only Tokyo uses. Its read under a reservation is optimistic.

import { expect, it } from 'vitest';
import { optionsOf, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { msOf } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { withApplications } from './applications.ts';
import { createNamespace, NAMESPACE, tripsOf } from './measure.ts';

const UPDATES = 40;

it.each([
  ['one client', THREE_REGIONS],
  ['a client each', THREE_REGIONS],
  ['one client', { us: 2, eu: 2, ap: 2 }],
])('four writers with %s take one round trip for each update: %j', { tags: 'ci' }, (clients, regions) =>
  withApplications(regions, async (world) => {
    await createNamespace(world.cluster);
    const shared = world.client('ap', NAMESPACE);
    const trips: Record<string, number> = {};
    // With several stores in the region, some keys have their replica at another node than the client's.
    for (const key of ['a', 'b', 'c']) {
      let left = UPDATES;
      const write = async (): Promise<void> => {
        const db = clients === 'one client' ? shared : world.client('ap', NAMESPACE);
        while (left-- > 0) await db.update<number>(key, (value = 0) => value + 1);
      };
      const ms = await msOf(world.cluster, () => Promise.all([write(), write(), write(), write()]));
      trips[key] = tripsOf(ms / UPDATES, 'ap', Object.keys(regions));
      expect((await shared.get(key))?.value).toBe(UPDATES);
    }
    expect(trips).toEqual({ a: 1, b: 1, c: 1 });
  }),
);

it(
  'a read under a reservation at another node says that it is optimistic, only if that was allowed',
  { tags: 'ci' },
  () =>
    withApplications({ ...THREE_REGIONS, sa: 1 }, async (world) => {
      await createNamespace(world.cluster, { placement: { us: 1, eu: 1, ap: 1 } });
      const { keyValues } = world.cluster.node('sa-1').service;
      for (const allowsOptimisticRead of [true, false]) {
        await world.client('eu', NAMESPACE).put(`${allowsOptimisticRead}`, 1);
        await world.cluster.time.sleep(1_000);
        const { head } = await keyValues.get(
          NAMESPACE,
          `${allowsOptimisticRead}`,
          optionsOf({ level: 'strong', reservationName: 'mine', allowsOptimisticRead }),
        );
        expect(head.isOptimistic).toBe(allowsOptimisticRead);
      }
    }),
);
