import { describe, expect, it } from 'vitest';
import { optionsOf, type Regions, type TestCluster, THREE_REGIONS } from '../../../cluster.testing.ts';
import { changeTo } from '../../../layout/rebalance/changing-cluster.testing.ts';
import { LEASE_GRANTOR_MS, PING_MS } from '../../../runtime/limits.ts';
import type { NamespaceChange } from '../../../service/namespaces.ts';
import {
  add,
  inBank,
  msOf,
  numbersIn,
  put,
  rttMs,
  transact,
  withDemoDelays,
} from '../../transactions/transactions.testing.ts';
import { EXACT, NODES, onStrongCluster, type StrongClients } from '../strong-cluster.testing.ts';

const HOME = { localReads: 'home' } as const;
const LONG_TIMEOUT = { timeoutMs: 9_000 };
/** From eu, the nearest majority is with us, and ap is more than twice as far. */
const [NEAR_MS, FAR_MS] = [rttMs('eu', 'us'), rttMs('eu', 'ap')];

const atHome = (play: Parameters<typeof onStrongCluster>[2], regions: Regions = THREE_REGIONS, more = {}) =>
  onStrongCluster(regions, { ...HOME, ...more }, play, withDemoDelays);

/** The nodes that serve a read of the key alone. Each must show `value`. */
async function readingAlone(clients: StrongClients, value: string | undefined, nodes: readonly string[] = NODES) {
  const alone: string[] = [];
  for (const node of nodes) {
    expect(await clients.get(node, 'key')).toBe(value);
    await clients.cluster.time.sleep(2 * FAR_MS);
    if ((await clients.read(node, 'key')).head.receipt.isByLease) alone.push(node);
  }
  return alone;
}

const writeMs = (clients: StrongClients, node: string, key: string, value = node) =>
  msOf(clients.cluster, () => clients.put(node, key, value, undefined, LONG_TIMEOUT));

const set = (cluster: TestCluster, settings: NamespaceChange) =>
  cluster.node('us-1').service.namespaces.put(EXACT, settings, optionsOf());

describe('with local reads at home, a key', () => {
  it('is read alone in the region that wrote it last, from the first read on', () =>
    atHome(async (clients, cluster) => {
      for (const node of NODES) {
        await clients.put(node, 'key', node);
        expect((await clients.read(node, 'key')).head.receipt).toMatchObject({ rounds: 0, tookMs: 0 });
        expect(await readingAlone(clients, node)).toEqual([node]);
      }
      expect((await cluster.node('us-1').service.status.health()).localReads).toMatchObject([{ isAtHome: true }]);
    }));

  it('is created and changed at home by the nearest majority, and waits once for its former home', () =>
    atHome(async (clients, cluster) => {
      const waits = async () => (await writeMs(clients, 'eu-1', 'key')) >= FAR_MS;
      expect([await waits(), await waits()]).toEqual([false, false]);
      await clients.put('ap-1', 'key', 'moved');
      await cluster.time.sleep(FAR_MS);
      expect([await waits(), await waits()]).toEqual([true, false]);
    }));

  it('is read elsewhere by the nearest majority, also while its home writes it', { tags: 'ci' }, () =>
    atHome(async (clients, cluster) => {
      await clients.put('us-1', 'key', 'one');
      const writing = cluster.time.sleep(10).then(() => clients.put('us-1', 'key', 'two'));
      expect(await msOf(cluster, () => clients.read('eu-1', 'key'))).toBeLessThan(FAR_MS);
      await writing;
    }),
  );

  it.each([
    ['deleted', (clients: StrongClients) => clients.delete('eu-1', 'key')],
    ['expired', (clients: StrongClients) => clients.cluster.time.sleep(4_000)],
  ])('has no home once it has been %s', { tags: 'ci' }, (_how, end) =>
    atHome(async (clients) => {
      await clients.put('eu-1', 'key', 'one', undefined, { ttlSeconds: 4 });
      expect(await readingAlone(clients, 'one', ['eu-1'])).toEqual(['eu-1']);
      await end(clients);
      expect(await readingAlone(clients, undefined)).toEqual([]);
    }),
  );

  it('is held up once by a home that is cut off, which holds up no other key and shows nothing older', () =>
    atHome(async (clients, cluster) => {
      for (const key of ['key', 'second']) await clients.put('ap-1', key, 'old');
      await clients.put('us-1', 'other', 'old');
      await cluster.time.sleep(FAR_MS);
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      const heldUp = writeMs(clients, 'eu-1', 'key', 'new');
      for (const key of ['other', 'fresh']) expect(await writeMs(clients, 'eu-1', key)).toBeLessThan(2 * NEAR_MS);
      expect(await msOf(cluster, () => clients.read('eu-1', 'second'))).toBeLessThan(2 * NEAR_MS);
      expect(await heldUp).toSatisfy((ms: number) => ms > FAR_MS && ms < LEASE_GRANTOR_MS + PING_MS);
      expect(await clients.get('ap-1', 'key').catch(() => 'nothing')).toBe('nothing');
      expect(await writeMs(clients, 'eu-1', 'second')).toBeLessThan(2 * NEAR_MS);
    }));

  it('that a region without a replica writes is at home in the region that has served the write', { tags: 'ci' }, () =>
    atHome(
      async (clients, cluster) => {
        await clients.put('sa-1', 'key', 'one');
        expect(await msOf(cluster, () => clients.read('sa-1', 'key'))).toBeLessThan(rttMs('sa', 'us') + 10);
        expect(await readingAlone(clients, 'one')).toEqual(['us-1']);
      },
      { ...THREE_REGIONS, sa: 1 },
      { placement: THREE_REGIONS },
    ),
  );

  it.each([
    ['two replicas', { us: 1, eu: 2, ap: 2 }, { placement: { us: 1, eu: 2, ap: 2 } }],
    ['two nodes on one database', { us: { sharing: 2 }, eu: { sharing: 2 }, ap: 1 }, {}],
  ])('is read alone by %s of its home, whichever has written it', { tags: 'ci' }, (_what, regions, more) =>
    atHome(
      async (clients) => {
        for (const node of ['eu-1', 'eu-2', 'us-1', 'eu-2']) {
          await clients.put(node, 'key', node);
          const alone = await readingAlone(clients, node, ['eu-1', 'eu-2', 'ap-1']);
          expect(alone).toEqual(node === 'us-1' ? [] : ['eu-1', 'eu-2']);
        }
      },
      regions,
      more,
    ),
  );

  it('stays at home when the home gets a new disk', { tags: 'ci' }, () =>
    atHome(async (clients, cluster) => {
      await clients.put('ap-1', 'key', 'one');
      cluster.wipe('ap-1');
      await cluster.start('ap-1');
      await cluster.time.sleep(20_000);
      expect(await readingAlone(clients, 'one')).toEqual(['ap-1']);
      expect(await writeMs(clients, 'eu-1', 'key')).toBeGreaterThanOrEqual(FAR_MS);
    }),
  );

  it('has no home after the store that wrote it has left the layout', { tags: 'ci' }, () =>
    atHome(
      async (clients, cluster) => {
        await clients.put('sa-1', 'key', 'one');
        await changeTo(cluster, THREE_REGIONS);
        await cluster.settle();
        expect(await readingAlone(clients, 'one')).toEqual([]);
        expect(await writeMs(clients, 'eu-1', 'key', 'two')).toBeLessThan(FAR_MS);
        expect(await readingAlone(clients, 'two')).toEqual(['eu-1']);
      },
      { ...THREE_REGIONS, sa: 1 },
    ),
  );
});

describe('with local reads at home, a transaction', () => {
  const KEYS = ['a', 'b', 'c'];
  const inBankAtHome = (play: Parameters<typeof inBank>[0]) => inBank(play, HOME, withDemoDelays);

  it('makes its region the home of the keys that it writes, but not of those that it only reads', () =>
    inBankAtHome(async (cluster) => {
      await transact(cluster, 'ap-1', [put('a', 1), put('b', 1), put('c', 1)]);
      await cluster.settle();
      await transact(cluster, 'eu-1', [add('a', 1), add('b', 1), { key: 'c', action: 'get' }]);
      expect(await msOf(cluster, () => numbersIn(cluster, 'eu-1', ['a', 'b']))).toBe(0);
      await cluster.settle();
      expect(await numbersIn(cluster, 'ap-1', KEYS)).toEqual([2, 2, 1]);
      expect(await msOf(cluster, () => numbersIn(cluster, 'ap-1', ['c']))).toBe(0);
    }));

  it('leaves its keys readable at home while its markers are removed', { tags: 'ci' }, () =>
    inBankAtHome(async (cluster) => {
      await transact(cluster, 'eu-1', [put('a', 1), put('b', 1)]);
      let slowMs = 0;
      for (const endMs = cluster.time.nowMs + 5_000; cluster.time.nowMs < endMs; await cluster.time.sleep(NEAR_MS / 2))
        slowMs += await msOf(cluster, () => numbersIn(cluster, 'eu-1', ['a']));
      expect(slowMs).toBeLessThan(NEAR_MS / 2);
    }),
  );
});

describe('the setting', () => {
  it('can change between all its values while one region writes and the others read', { tags: 'ci' }, () =>
    atHome(async (clients, cluster) => {
      const alone = { all: NODES, home: ['eu-1'], none: [], ap: ['ap-1'] };
      let version = 0;
      for (const name of ['all', 'home', 'ap', 'home', 'none', 'home'] as const) {
        const changing = set(cluster, { localReads: name === 'ap' ? [name] : name });
        for (const endMs = cluster.time.nowMs + 2 * LEASE_GRANTOR_MS; cluster.time.nowMs < endMs;) {
          await clients.put('eu-1', 'key', `${++version}`);
          const shown = await Promise.all(NODES.map((node) => clients.get(node, 'key')));
          expect(shown).toEqual(NODES.map(() => `${version}`));
        }
        await changing;
        expect(await readingAlone(clients, `${version}`)).toEqual(alone[name]);
      }
    }),
  );
});
