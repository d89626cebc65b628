import { optionsOf, THREE_REGIONS } from '../../../../packages/server/src/node/cluster.testing.ts';
import { isolate, untilRemoved } from '../../scenarios/staging.testing.ts';
import type { Exemption } from './exemptions.ts';
import { redis } from './redis-operations.ts';
import { rename } from './redis-steps.ts';
import { type Example, KEY, type Script } from './script.ts';
import { putOf } from './service-operations.ts';

const LWW = { conflict: 'lww' } as const;
const SHARED_IN_US = { us: { sharing: 2 }, eu: 1 };
const ONLY_IN_EU = { placement: { eu: 1 } };

/** For each exemption, steps that the judge accepts with it, and rejects without it. */
export const EXAMPLES: Readonly<Record<Exemption, Example>> = {
  retirements: {
    regions: THREE_REGIONS,
    async steps(client) {
      const { cluster, judge } = client;
      judge.hasRetirements = true;
      await client.redis('us-1', 'SET value EX 20');
      await client.heal();
      isolate(cluster, 'ap-1');
      await client.redis('ap-1', 'PERSIST');
      await cluster.settle();
      await cluster.node('us-1').service.layout.retire('ap-1', optionsOf({ level: 'strong' }));
      await untilRemoved(cluster, ['us-1', 'eu-1'], KEY);
      await client.heal();
    },
  },
  'wrong-clock': {
    async steps(client) {
      client.split();
      client.cluster.simulated.jumpClock(client.cluster.member('eu-1'), 500);
      await client.put('eu-1', 'earlier, but it wins');
      await client.put('us-1', 'later');
    },
  },
  'several-open-requests': {
    regions: SHARED_IN_US,
    settings: ONLY_IN_EU,
    steps: (client) => client.twins('APPEND x'),
  },
  'equal-values': {
    async steps(client) {
      client.split();
      await client.merge('eu-1', { name: 'value' });
      await client.redis('us-1', 'HSET a 1 b 2');
      await client.heal();
      const { winner } = await client.read('us-1');
      client.split();
      await client.send('us-1', putOf(client, { type: 'hash', fields: { a: '1', b: '2' } }, 60_000));
      await client.send('eu-1', putOf(client, { type: 'hash', fields: { b: '2', a: '1' } }, null));
      await client.heal();
      await client.put('us-1', 'new', winner);
    },
  },
  'other-order-of-members': {
    async steps(client) {
      const named = await readObjectBesideHash(client, { a: 1, b: 2 });
      await client.put('us-1', { b: 2, a: 1 });
      await client.put('us-1', 'new', named);
    },
  },
  'unjudged-key-in-request': {
    regions: SHARED_IN_US,
    settings: ONLY_IN_EU,
    async steps(client) {
      await client.twins('APPEND x');
      await client.send('eu-1', rename({ key: KEY, other: 'other' }));
    },
  },

  'copied-life': {
    async steps(client) {
      client.split();
      await client.put('eu-1', { a: 1 });
      const { all } = await client.read('eu-1');
      await client.redis('eu-1', 'EXPIRE 90');
      await client.put('us-1', { a: 2 }, all, 60_000);
    },
  },
  'copied-unknown-wins': {
    async steps(client) {
      client.split();
      await client.merge('eu-1', { a: 1 });
      const { all } = await client.read('eu-1');
      await client.merge('eu-1', { a: 2 });
      await client.put('us-1', { a: 3 }, all);
    },
  },
  'copied-dispute': {
    async steps(client) {
      const first = await client.put('us-1', { a: 1 });
      await client.merge('us-1', { b: 1 });
      const second = await client.put('us-1', { a: 'gets blanked' }, first);
      await client.merge('us-1', { a: null });
      await client.merge('us-1', { a: 2 });
      await client.put('us-1', { a: 'gets blanked' }, second);
    },
  },
  'copied-end': {
    settings: ONLY_IN_EU,
    async steps(client) {
      await client.redis('us-1', 'SET value GET PX 500');
      await client.read('eu-1');
    },
  },

  'watch-of-absent-key': {
    async steps(client) {
      // Both writes reach us between WATCH and EXEC.
      await client.put('eu-1', 'brief');
      await client.delete('eu-1');
      await client.send('us-1', {
        ...redis([KEY], [['WATCH', KEY]], () => [null]),
        watched: [KEY],
        async send(frontEnds) {
          await frontEnds.redis(['WATCH', KEY]);
          await frontEnds.sleep(150);
          return frontEnds.redis(['MULTI'], ['GET', KEY], ['EXEC']);
        },
      });
    },
  },
  'delete-of-one-writes-nothing': {
    async steps(client) {
      const named = await readObjectBesideHash(client, { a: 1 });
      await client.put('us-1', 'new');
      await client.delete('us-1', named);
    },
  },
  'delete-of-one-is-refused': {
    regions: THREE_REGIONS,
    async steps(client) {
      await client.put('us-1', { a: 0 });
      await client.heal();
      isolate(client.cluster, 'ap-1');
      await client.merge('us-1', { a: 1 });
      await client.merge('eu-1', { a: 2 });
      await client.cluster.settle();
      const { winner } = await client.read('us-1');
      await client.delete('ap-1', winner);
    },
  },
  'unsupported-in-layout-change': {
    regions: { us: 2, eu: 1 },
    settings: { placement: { us: 1 } },
    async steps(client) {
      const { cluster, judge, namespace } = client;
      const placement = { us: 2 };
      judge.hasLayoutChanges = true;
      cluster.simulated.moved.set(namespace.placement, [namespace.placement, placement]);
      await cluster.node('us-1').service.namespaces.put(namespace.name, { placement }, optionsOf());
      // One of these still lies on another store than the key.
      for (const other of ['a', 'b', 'c', 'd']) await client.send('us-1', rename({ key: KEY, other }));
    },
  },

  'not-sequential': {
    async steps(client) {
      const first = await client.put('us-1', { a: 1 });
      await client.merge('us-1', { b: 2 });
      await client.put('us-1', { a: 3 }, first);
    },
  },

  'ledger-earlier-form': {
    settings: LWW,
    async steps(client) {
      client.split();
      await client.merge('us-1', { a: 1, b: 1 });
      await client.merge('eu-1', { a: 2, b: 2 });
      await client.heal();
      await client.merge('us-1', { a: 3 });
    },
  },
  'ledger-earliest-end': {
    settings: LWW,
    async steps(client) {
      client.split();
      await client.merge('us-1', { a: 1 });
      await client.merge('eu-1', { a: 2 });
      await client.heal();
      client.split();
      await client.redis('us-1', 'EXPIRE 2');
      await client.put('us-1', 'moves the loser with a TTL');
      await client.put('eu-1', 'moves it without one');
    },
  },
  'ledger-either-form': {
    settings: LWW,
    regions: THREE_REGIONS,
    async steps(client) {
      const { cluster } = client;
      isolate(cluster, 'ap-1');
      await client.put('us-1', { a: 'loser' });
      await client.put('eu-1', { a: 'winner' });
      await cluster.settle();
      client.split();
      await client.merge('ap-1', { b: 1 });
      await client.put('us-1', 'moves the loser without b');
      cluster.heal();
      isolate(cluster, 'us-1');
      await cluster.settle();
      await client.put('eu-1', 'moves it with b');
    },
  },
  'ledger-field-lost-before': {
    settings: LWW,
    async steps(client) {
      client.split();
      await client.merge('us-1', { a: 1, n: 10 });
      await client.merge('eu-1', { a: 2, n: 20 });
      await client.heal();
      await client.merge('us-1', { a: 3 });
      await client.increment('us-1', { n: 1 });
    },
  },

  'lost-disk': {
    async steps(client) {
      client.split();
      await client.put('eu-1', 'only here');
      client.judge.onWipe(client.cluster.member('eu-1'));
      client.cluster.wipe('eu-1');
      await client.cluster.start('eu-1');
    },
  },
};

/** Returns a `valueContext` that names the object by its bytes. */
async function readObjectBesideHash(client: Script, fields: Readonly<Record<string, number>>) {
  client.split();
  await client.redis('eu-1', 'HSET name value');
  await client.merge('us-1', fields);
  await client.heal();
  return (await client.read('us-1')).winner;
}
