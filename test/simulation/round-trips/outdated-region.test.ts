// @module-tag ci

// Frankfurt's write is chosen by Frankfurt and Washington, so it returns 25 ms before it reaches Tokyo. What does a write in Tokyo cost then?

import type { MeridianClient } from '@meridian/client';
import { expect, it } from 'vitest';
import { THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { msOf } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { withApplications } from './applications.ts';
import { createNamespace, NAMESPACE, tripsOf } from './measure.ts';

type Write = (db: MeridianClient, key: string, outdatedTag: string) => Promise<unknown>;

const rejected = (write: Promise<unknown>) => expect(write).rejects.toMatchObject({ code: 'CONDITION_FAILED' });

const WRITES = {
  increment: (db, key) => db.increment(key),
  transact: (db, key) => db.transact([{ op: 'increment', key, increment: 1 }]),
  'transact, only checked': (db, key) =>
    db.transact([
      { op: 'check', key, ifMatch: '*' },
      { op: 'increment', key: `${key} too`, increment: 1 },
    ]),
  'put, refused': (db, key, ifMatch) => rejected(db.put(key, 0, { ifMatch })),
  'transact, refused': (db, key, ifMatch) => rejected(db.transact([{ op: 'put', key, value: 0, ifMatch }])),
} satisfies Record<string, Write>;

/** How long before Tokyo's write Frankfurt's has returned, and what it was. */
const OVERTAKING = [
  [0, 'increment'],
  [0, 'transact'],
  [20, 'increment'],
  [20, 'transact'],
] as const;

it('an offer that builds on an outdated value is followed by promises at once, and makes no key hot', () =>
  expectTrips('eu', {
    increment: 3,
    transact: 3,
    'transact, only checked': 3,
    'put, refused': 3,
    'transact, refused': 3.5,
  }));

it('the same holds for a cached ballot', () =>
  expectTrips('ap', {
    increment: 3,
    transact: 4,
    'transact, only checked': 4.5,
    'put, refused': 3,
    'transact, refused': 4,
  }));

/** `former` has written each key before Frankfurt. If that is Tokyo, it still has a ballot in its cache. */
function expectTrips(former: string, trips: Record<keyof typeof WRITES, number>): Promise<void> {
  return withApplications(THREE_REGIONS, async (world) => {
    const { cluster } = world;
    await createNamespace(cluster);
    const hot: unknown[] = [];
    cluster.simulated.network.inspect = (_from, _to, message) => {
      if (message.kind === 'decided') hot.push(...(message.hotKeys ?? []));
    };
    const [frankfurt, tokyo] = [world.client('eu', NAMESPACE), world.client('ap', NAMESPACE)];
    const slowest: Record<string, number> = {};
    for (const [name, write] of Object.entries<Write>(WRITES))
      for (const [afterMs, overtake] of OVERTAKING) {
        const key = `${name}, ${afterMs} ms after ${overtake}`;
        const { head } = await world.client(former, NAMESPACE).put(key, 0);
        await cluster.time.sleep(300);
        await WRITES[overtake](frankfurt, key);
        await cluster.time.sleep(afterMs);
        const ms = await msOf(cluster, () => write(tokyo, key, head.etag as string));
        slowest[name] = Math.max(slowest[name] ?? 0, tripsOf(ms, 'ap', Object.keys(THREE_REGIONS)));
        expect((await frankfurt.get(key))?.value).toBe(/refused|checked/.test(name) ? 1 : 2);
      }
    expect({ slowest, hot }).toEqual({ slowest: trips, hot: [] });
  });
}
