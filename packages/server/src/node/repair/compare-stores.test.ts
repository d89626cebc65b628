import type { StoreName } from '@meridian/core/base/ids';
import { carries } from '@meridian/core/protocol/messages.testing';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { describe, expect, it, vi } from 'vitest';
import { GONE, portableRecord as record } from '../admin/portable-record.testing.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { stub } from '../store/context.testing.ts';
import { MissedDeletes } from '../store/losses/missed-deletes.ts';
import { compareInBootstrap } from './compare-stores.ts';

/** Gives one store writes of a lost store, which no other store has. */
async function leaveWith(cluster: TestCluster, node: string, added: readonly string[]): Promise<void> {
  const { passes } = cluster;
  cluster.passes = (_from, _to, message) => !carries(message, 'merge');
  await codeOf(
    cluster.node(node).service.recordImport.importRecords(
      added.map((key, at) => record(key, GONE, at + 1)),
      optionsOf(),
    ),
  );
  cluster.passes = passes;
}

const keys = Array.from({ length: 40 }, (_none, at) => `key-${at}`);

describe('a comparison of stores', () => {
  it('waits for a store that takes longer to read a chunk than a request may take', () =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      const { store } = cluster.member('eu-1').process!;
      const scan = store.scan.bind(store);
      store.scan = (...page) => cluster.time.sleep(3_000).then(() => scan(...page));
      await Promise.all(keys.map((key) => cluster.put('us-1', key, 'x')));
      await cluster.time.sleep(500);
      const compared = cluster.node('us-1').service.storeComparison.compareRegions('eu', 'default', optionsOf());
      expect(await compared).toMatchObject({ partitionsDifferent: 0 });
    }));

  it('repairs both stores and counts the records sent each way', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = (_from, _to, message) => !carries(message, 'merge');
      const away = (from: number, count: number) =>
        keys.slice(from, from + count).map((key, at) => record(key, GONE, from + at + 1));
      await codeOf(cluster.node('us-1').service.recordImport.importRecords(away(0, 3), optionsOf()));
      await codeOf(cluster.node('eu-1').service.recordImport.importRecords(away(3, 5), optionsOf()));
      cluster.passes = () => true;
      const response = await cluster.node('us-1').service.storeComparison.compareRegions('eu', undefined, optionsOf());
      expect(response).toMatchObject({ recordsSent: 3, recordsReceived: 5, partitionsCompared: 1024 });
      expect(response.partitionsDifferent).toBeGreaterThan(4);
      expect(
        await cluster.node('us-1').service.storeComparison.compareRegions('eu', undefined, optionsOf()),
      ).toMatchObject({
        recordsSent: 0,
        recordsReceived: 0,
        partitionsDifferent: 0,
      });
    }));

  it('rejects an unknown region, and fails if a store cannot be reached', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      expect(
        await codeOf(cluster.node('us-1').service.storeComparison.compareRegions('mars', undefined, optionsOf())),
      ).toBe('INVALID_PARAMETER');
      cluster.crash('ap-1');
      await cluster.settle();
      expect(
        await codeOf(cluster.node('us-1').service.storeComparison.compareRegions(undefined, undefined, optionsOf())),
      ).toBe('REPLICA_UNAVAILABLE');
      expect(
        await codeOf(cluster.node('us-1').service.storeComparison.compareRegions('eu', 'default', optionsOf())),
      ).toBe('no error');
    }));

  it('compares with the other stores if one cannot be reached, and names that one', () =>
    onCluster({ us: 1, eu: 2, ap: 1 }, async (cluster) => {
      cluster.passes = (_from, _to, message) => !carries(message, 'merge');
      await codeOf(cluster.node('us-1').service.recordImport.importRecords([record('key', GONE, 1)], optionsOf()));
      cluster.passes = () => true;
      cluster.crash('eu-1');
      await cluster.time.sleep(3_000);
      expect(await cluster.get('ap-1', 'key')).toEqual([]);
      await expect(
        cluster.node('us-1').service.storeComparison.compareRegions(undefined, undefined, optionsOf()),
      ).rejects.toMatchObject({
        code: 'REPLICA_UNAVAILABLE',
        figures: { stores: ['eu-1'] },
      });
      expect(await cluster.get('ap-1', 'key')).not.toEqual([]);
    }));

  it('shows no keys to a region that holds nothing of their namespace', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1, ap: 1 } }, optionsOf());
      await cluster.put('us-1', 'of-near', 'x', { in: 'near' });
      await cluster.settle();
      await leaveWith(cluster, 'us-1', ['of-all']);
      const shown: string[] = [];
      cluster.passes = (_from, to, message) => {
        if (to === 'eu-1' && message.kind === 'response') shown.push(JSON.stringify(message));
        return true;
      };
      await cluster.node('eu-1').service.storeComparison.compareRegions(undefined, undefined, optionsOf());
      expect(shown.some((response) => response.includes('of-all'))).toBe(true);
      expect(shown.filter((response) => response.includes('of-near'))).toEqual([]);
      expect(
        await cluster.node('eu-1').service.storeComparison.compareRegions(undefined, 'near', optionsOf()),
      ).toMatchObject({ partitionsCompared: 0 });
      expect(
        await cluster.node('ap-1').service.storeComparison.compareRegions('us', 'near', optionsOf()),
      ).toMatchObject({ partitionsCompared: 1024 });
    }));

  it('does not take a store that is still bootstrapping as proof that no delete was missed', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const missedDeletes = new MissedDeletes(cluster.member('us-1').process!.store);
      cluster.wipe('eu-1');
      cluster.passes = (from, _to, message) => from !== 'eu-1' || message.kind !== 'request';
      await cluster.start('eu-1');
      await missedDeletes.addWitnesses(['eu-1' as StoreName], EMPTY_VECTOR);
      await cluster.time.sleep(20_000);
      expect((await cluster.node('eu-1').service.status.health()).store.isFilled).toBe(false);
      expect(missedDeletes.witnesses()).toEqual(['eu-1']);
      cluster.passes = () => true;
      await cluster.time.sleep(60_000);
      expect(missedDeletes.witnesses()).toEqual([]);
    }));

  it('exchanges the keys of a few chunks only', { tags: 'ci' }, () =>
    onCluster({ us: 2, eu: 2 }, async (cluster) => {
      const all = Array.from({ length: 400 }, (_none, at) => `key-${at}`);
      for (const key of all) await cluster.put('us-1', key, 'x');
      await cluster.settle();
      const seen = new Set<string>();
      cluster.passes = (_from, _to, message) => {
        const text = JSON.stringify(message);
        if (message.kind === 'response') for (const [key] of text.matchAll(/key-\d+|lost/g)) seen.add(key);
        return true;
      };
      await cluster.node('us-1').service.storeComparison.compareRegions(undefined, undefined, optionsOf());
      expect([...seen]).toEqual([]);
      await leaveWith(cluster, 'eu-1', ['lost']);
      await leaveWith(cluster, 'eu-2', ['lost']);
      expect(
        await cluster.node('us-1').service.storeComparison.compareRegions(undefined, undefined, optionsOf()),
      ).toMatchObject({
        recordsReceived: expect.toSatisfy((count: number) => count <= 1),
      });
      await cluster.node('us-2').service.storeComparison.compareRegions(undefined, undefined, optionsOf());
      expect(await cluster.get('us-1', 'lost')).toEqual(['x']);
      expect(seen).toContain('lost');
      expect(seen.size).toBeLessThan(40);
    }),
  );
});

const COMPARED = { isBootstrapped: true, isLive: true, isConclusive: true, mayHaveMissedDeletes: true };

it.each<[string, Partial<typeof COMPARED>, string[]]>([
  ['owes no comparison to a store that it has compared', {}, []],
  ['owes one to a store that is still bootstrapping', { isBootstrapped: false }, ['eu']],
  ['owes one to a store that is down', { isLive: false }, ['eu']],
  ['owes one to a store that could not vouch for its data', { isConclusive: false }, ['eu']],
  ['owes none if it has missed no delete', { isLive: false, mayHaveMissedDeletes: false }, []],
])('a store that ends its bootstrap %s', async (_name, given, owed) => {
  const { isBootstrapped, isLive, isConclusive, mayHaveMissedDeletes } = { ...COMPARED, ...given };
  const addWitnesses = vi.fn();
  await compareInBootstrap(
    stub({
      missedDeletes: { addWitnesses },
      bootstrap: { mayHaveMissedDeletes },
      appliedSequences: { claimsIncludingOwn: () => new Map() },
      peers: { otherStores: () => [['eu']], bestNodeOfStore: () => ({ isBootstrapped }), isLive: () => isLive },
    }),
    stub({ compareEventualWith: async () => isConclusive }),
  );
  expect(addWitnesses.mock.calls.map(([stores]) => stores)).toEqual(owed.map((store) => [store]));
});
