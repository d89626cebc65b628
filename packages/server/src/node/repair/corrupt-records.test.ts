import { plainKeyOf } from '@meridian/core/base/ids';
import { decodeRegister, encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { ballot, proposal, state } from '@meridian/core/consensus/paxos/register.testing';
import { describe, expect, it } from 'vitest';
import { CORRUPTION_REPORTED_MS } from '../../../../../test/simulation/cluster/simulated-cluster.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { putRow, SILENT_LOG, storedKey, stub } from '../store/context.testing.ts';
import { newMetrics } from '../store/context.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';
import { CorruptRecords } from './corrupt-records.ts';

/** Corrupts a record on the disk of eu-1. By default it cuts off the last byte. */
async function damage(
  cluster: TestCluster,
  key: string,
  corrupt = (record: Uint8Array) => record.slice(0, -1),
): Promise<void> {
  const store = cluster.member('eu-1').process?.store;
  const found = [...cluster.disk('eu-1').durableRows()].find(([stored]) => plainKeyOf(stored) === key);
  if (!store || !found) throw new Error(`${key} is not on the disk`);
  const [stored, record] = found;
  await store.update([stored], () => ({ writes: [{ key: stored, record: corrupt(record) }], result: undefined }));
}

const detailsOf = (cluster: TestCluster) => {
  const { recordsCorrupt, recordsReplaced } = cluster.node('eu-1').metrics();
  return [recordsCorrupt, recordsReplaced];
};

describe('a corrupt record', () => {
  it('is replaced if only the changes of its fields are corrupt, which a read decodes late', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const merge = { kind: 'merge', patch: Buffer.from('{"a":1}'), create: true } as const;
      await cluster.node('us-1').service.keyValues.edit('default', 'key', merge, optionsOf());
      await cluster.settle();
      await damage(cluster, 'key', (record) => record.with(-1, 0x7f));
      expect(await codeOf(cluster.get('eu-1', 'key'))).toBe('REPLICA_UNAVAILABLE');
      await cluster.time.sleep(30_000);
      expect(await cluster.get('eu-1', 'key')).toEqual(['{"a":1}']);
      expect(detailsOf(cluster)).toEqual([1, 1]);
    }));

  it('holds up nothing else, and is replaced once all other replicas can be reached', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      await cluster.put('us-1', 'other', 'value');
      await cluster.settle();
      cluster.crash('ap-1');
      await damage(cluster, 'key');
      await cluster.time.sleep(30_000);
      expect(await cluster.get('eu-1', 'key')).toEqual(['value']);
      expect(detailsOf(cluster)).toEqual([1, 0]);
      await cluster.put('us-1', 'key', 'next');
      await cluster.put('us-1', 'other', 'next');
      await cluster.time.sleep(5_000);
      expect(await cluster.get('eu-1', 'other')).toEqual(['next']);
      expect(
        await codeOf(cluster.node('eu-1').service.storeComparison.compareRegions('us', undefined, optionsOf())),
      ).toBe('no error');
      expect(
        await codeOf(cluster.node('us-1').service.storeComparison.compareRegions('eu', undefined, optionsOf())),
      ).toBe('no error');
      await cluster.start('ap-1');
      await cluster.time.sleep(30_000);
      expect(await cluster.get('eu-1', 'key')).toEqual(['next']);
      expect(detailsOf(cluster)).toEqual([1, 1]);
      const logged = cluster.simulated.log.filter((line) => line.includes('store.record_corrupt'));
      expect(logged).toEqual([expect.not.stringContaining('key')]);
    }));

  it('without another replica is reported until some time after its namespace was purged', () =>
    onCluster({ eu: 1 }, async (cluster) => {
      const node = cluster.node('eu-1');
      await node.service.namespaces.put('carts', {}, optionsOf());
      await cluster.put('eu-1', 'key', 'value', { in: 'carts' });
      await damage(cluster, 'key');
      await cluster.time.sleep(3 * CORRUPTION_REPORTED_MS);
      await node.service.drops.purge('carts', optionsOf());
      await cluster.time.sleep(CORRUPTION_REPORTED_MS / 2);
      expect(node.metrics().recordsCorruptRecently).toBe(1);
      await cluster.time.sleep(CORRUPTION_REPORTED_MS);
      expect(node.metrics()).toMatchObject({ recordsCorrupt: 1, recordsCorruptRecently: 0 });
    }));

  it('is removed if the other replicas have removed the key', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      await cluster.settle();
      await damage(cluster, 'key');
      for (const node of ['us-1', 'ap-1']) {
        const store = cluster.member(node).process?.store;
        const [key] = [...cluster.disk(node).durableKeys()].filter((stored) => plainKeyOf(stored) === 'key');
        if (key) await store?.update([key], () => ({ writes: [{ key, record: null }], result: undefined }));
      }
      await cluster.time.sleep(30_000);
      expect(await cluster.get('eu-1', 'key')).toEqual([]);
    }));

  it('is replaced in a strong namespace once no round from before can be under way', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', 'value');
      await cluster.time.sleep(20_000);
      await damage(cluster, 'key');
      await cluster.time.sleep(60_000);
      expect(detailsOf(cluster)).toEqual([1, 0]);
      expect(await clients.get('us-1', 'key')).toBe('value');
      await cluster.time.sleep(300_000);
      expect(detailsOf(cluster)).toEqual([1, 1]);
      expect(await clients.relaxed('eu-1', 'key')).toBe('value');
      cluster.crash('ap-1');
      await clients.put('us-1', 'key', 'next');
      expect(await clients.get('eu-1', 'key')).toBe('next');
    }),
  );
});

describe('a corrupt register', () => {
  const WHOLE = encodeRegister(state(ballot(1), proposal(1)));
  const DUE = {
    row: WHOLE.subarray(0, -1),
    waitMs: 300_001,
    isBootstrapped: true,
    replicas: ['us', 'eu'],
    copies: [WHOLE],
  };
  const key = storedKey('a');

  /** Reports the row as corrupt, and runs the repair after a wait. The other replicas respond with the `copies`, in turn. */
  async function repair({ store, clock, time }: StoreAlone, given: Partial<typeof DUE>) {
    const { row, waitMs, isBootstrapped, replicas, copies } = { ...DUE, ...given };
    const metrics = newMetrics();
    let calls = 0;
    const corrupt = new CorruptRecords(
      stub({
        store,
        clock,
        clusterClock: clock,
        metrics,
        log: SILENT_LOG,
        self: { store: 'us' },
        catalog: { replicasRequiredForGc: () => replicas.map((name) => ({ store: name })) },
        peers: { bestNodeOfStore: () => ({ isBootstrapped }), isLive: () => true },
        calls: { call: async () => [[key, copies[calls++ % copies.length]]] },
      }),
      CORRUPTION_REPORTED_MS,
    );
    await putRow(store, key, row);
    corrupt.onCorrupt(key);
    await time.sleep(waitMs);
    corrupt.onCorrupt(key);
    corrupt.job.run();
    await time.sleep(500);
    return metrics;
  }

  it.each<[string, Partial<typeof DUE>, number]>([
    ['is replaced after five minutes', {}, 1],
    ['stays before that', { waitMs: 299_000 }, 0],
    ['stays while another replica is being bootstrapped', { isBootstrapped: false }, 0],
    ['stays if it has no other replica', { replicas: ['us'] }, 0],
    ['stays if it was written again meanwhile', { row: WHOLE }, 0],
  ])('%s', (_name, given, recordsReplaced) =>
    onStore(async (alone) => expect(await repair(alone, given)).toMatchObject({ recordsCorrupt: 1, recordsReplaced })),
  );

  it('gets the latest value of any replica, even if another has promised a higher ballot', () =>
    onStore(async (alone) => {
      const copies = [state(ballot(5), proposal(1)), state(ballot(2), proposal(2))].map((copy) => encodeRegister(copy));
      await repair(alone, { replicas: ['us', 'eu', 'ap'], copies });
      const repaired = decodeRegister((await alone.store.get(key)) as Uint8Array);
      expect(repaired).toMatchObject({ promised: ballot(5), accepted: { ballot: ballot(2) } });
    }));
});
