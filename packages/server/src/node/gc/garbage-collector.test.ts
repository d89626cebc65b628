// @module-tag ci

import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling, vector } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, layoutOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { beginChange, untilStable } from '../layout/rebalance/changing-cluster.testing.ts';
import { REMOVED_KEY_RETENTION_MS, STARTUP_HELLO_WAIT_MS } from '../runtime/limits.ts';
import { putRow, SILENT_LOG, storedKey, stub } from '../store/context.testing.ts';
import { RemovedSummaries } from '../store/metadata/removed-summaries.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { GarbageCollector } from './garbage-collector.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const NODES = ['us-1', 'eu-1', 'ap-1'];
const keys = Array.from({ length: 700 }, (_none, at) => `key-${at}`);
const encoder = new TextEncoder();

/** The keys that have a record on the disk of each node. */
function held(cluster: TestCluster, nodes = NODES): readonly (readonly string[])[] {
  const isOfUsers = (key: RecordKey) => namespaceIdOf(key) !== CATALOG_NAMESPACE;
  return nodes.map((node) =>
    [...cluster.disk(node).durableKeys()].filter(isOfUsers).map((key) => key.slice(key.indexOf('\0') + 1)),
  );
}

async function removeAll(cluster: TestCluster, at: string, names: readonly string[], namespace = 'default') {
  for (const key of names) await cluster.node(at).service.keyValues.delete(namespace, key, undefined, optionsOf());
}

function putShortLived(cluster: TestCluster, key: string, ttlSeconds: number, namespace = 'default'): Promise<unknown> {
  const value = { body: encoder.encode('x'), contentType: 'text/plain', ttlSeconds };
  return cluster.node('us-1').service.keyValues.put(namespace, key, value, undefined, optionsOf());
}

function countReadRows(cluster: TestCluster): { rows: number } {
  const { store } = cluster.member('us-1').process!;
  const deadRows = store.deadRows.bind(store);
  const read = { rows: 0 };
  store.deadRows = async (...asked) => {
    const page = await deadRows(...asked);
    read.rows += page.rows.length;
    return page;
  };
  return read;
}

describe('deleted and expired records', () => {
  it('are gone from every replica within a minute', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const key of keys) await cluster.put('us-1', key, 'x');
      await putShortLived(cluster, 'short', 30);
      await removeAll(cluster, 'eu-1', keys);
      await cluster.time.sleep(20_000);
      expect(held(cluster)).toEqual([['short'], ['short'], ['short']]);
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster)).toEqual([[], [], []]);
      expect(cluster.node('ap-1').metrics().removal).toMatchObject({ removed: 701, waitingKeys: 0, waitingFor: [] });
    }));

  it('are removed again if a bootstrap copies them back from a replica that still has them', () =>
    onCluster({ us: 1 }, async (cluster) => {
      for (const key of keys) await putShortLived(cluster, key, 30);
      const [key, bytes] = [...cluster.disk('us-1').durableRows()].find(([name]) => name.endsWith('key-9'))!;
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster, ['us-1'])).toEqual([[]]);
      await putRow(cluster.member('us-1').process!.store, key, bytes);
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster, ['us-1'])).toEqual([[]]);
    }));

  it('can be written again, while some replicas still have them, although a clock was an hour fast', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      cluster.crash('ap-1');
      cluster.simulated.removeEveryMs = HOUR_MS;
      await cluster.start('ap-1');
      await cluster.settle();
      for (const node of NODES) cluster.simulated.jumpClock(cluster.member(node), HOUR_MS);
      await cluster.put('us-1', 'key', 'old', { in: 'last' });
      await removeAll(cluster, 'us-1', ['key'], 'last');
      for (const node of NODES) cluster.simulated.jumpClock(cluster.member(node), 0);
      while (held(cluster, ['us-1'])[0]?.length !== 0) await cluster.time.sleep(100);
      expect(held(cluster).flat()).toContain('key');
      await cluster.put('us-1', 'key', 'new', { in: 'last' });
      await cluster.time.sleep(1_000);
      for (const node of NODES) expect(await cluster.get(node, 'key', { in: 'last' })).toEqual(['new']);
    }));

  it('stay while a replica is away, and are not read again and again', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1, eu: 1 } }, optionsOf());
      await cluster.put('us-1', 'elsewhere', 'x', { in: 'near' });
      for (const key of keys) await cluster.put('us-1', key, 'x');
      await cluster.settle();
      cluster.crash('ap-1');
      await removeAll(cluster, 'us-1', keys);
      await removeAll(cluster, 'us-1', ['elsewhere'], 'near');
      await cluster.time.sleep(MINUTE_MS);
      const { removal } = cluster.node('us-1').metrics();
      expect(removal).toMatchObject({ removed: 1, waitingKeys: 700, waitingFor: [{ store: 'ap-1', keys: 700 }] });
      expect(removal.waitingFor[0]?.sinceMs).toBeGreaterThan(0);
      const read = countReadRows(cluster);
      await cluster.time.sleep(5 * MINUTE_MS);
      // Each pass reads only the end of the list.
      expect(read.rows / 30).toBeLessThan(2 * 256);
      await cluster.start('ap-1');
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster)).toEqual([[], [], []]);
    }));

  it('are not read again and again while their namespace keeps them, and hold up no others', () =>
    onCluster({ us: 1 }, async (cluster) => {
      const { namespaces } = cluster.node('us-1').service;
      await namespaces.put('long', { keepDeletedSeconds: 86_400 }, optionsOf());
      const many = Array.from({ length: 3_000 }, (_none, at) => `key-${at}`);
      await Promise.all(many.map((key) => cluster.put('us-1', key, 'x', { in: 'long' })));
      await cluster.put('us-1', 'between', 'x');
      await removeAll(cluster, 'us-1', many.slice(0, 1_000), 'long');
      await removeAll(cluster, 'us-1', ['between']);
      await removeAll(cluster, 'us-1', many.slice(1_000), 'long');
      await cluster.time.sleep(MINUTE_MS);
      expect(cluster.node('us-1').metrics().removal).toMatchObject({ removed: 1, waitingKeys: 3_000 });
      const read = countReadRows(cluster);
      await cluster.time.sleep(5 * MINUTE_MS);
      expect(read.rows / 30).toBeLessThan(2 * 256);
      await namespaces.put('long', { keepDeletedSeconds: 60 }, optionsOf());
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster, ['us-1'])).toEqual([[]]);
    }));

  it('are not read again and again while a strong namespace keeps them', () =>
    onCluster({ us: 1 }, async (cluster) => {
      await cluster
        .node('us-1')
        .service.namespaces.put('long', { mode: 'strong', keepDeletedSeconds: 86_400 }, optionsOf());
      const many = Array.from({ length: 800 }, (_none, at) => `key-${at}`);
      await Promise.all(many.map((key) => cluster.put('us-1', key, 'x', { in: 'long' })));
      await removeAll(cluster, 'us-1', many, 'long');
      await cluster.time.sleep(MINUTE_MS);
      const read = countReadRows(cluster);
      await cluster.time.sleep(MINUTE_MS);
      expect(cluster.node('us-1').metrics().removal.waitingKeys).toBe(800);
      expect(read.rows / 6).toBeLessThan(2 * 256);
    }));

  it('leave as fast as they come, also where each commit takes long', () =>
    onCluster({ us: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('default', { keepDeletedSeconds: 0 }, optionsOf());
      cluster.disk('us-1').slowness = 400;
      let lagMs = 0;
      for (let second = 0; second < 45; second++) {
        const written = keys.slice(0, 500).map((key) => putShortLived(cluster, `${key}/${second}`, 1));
        await Promise.all([...written, cluster.time.sleep(1_000)]);
        lagMs = Math.max(lagMs, cluster.node('us-1').metrics().removal.lagMs);
      }
      expect(held(cluster, ['us-1'])[0]?.length).toBeLessThan(20 * 500);
      expect(lagMs).toBeGreaterThan(1_000);
      expect(lagMs).toBeLessThan(15_000);
    }));

  it('count as late while a change of the layout is stuck, but only if there are any', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const lagMs = () => cluster.node('us-1').metrics().removal.lagMs;
      await beginChange(cluster, layoutOf({ ...THREE_REGIONS, eu: 2 }).regions);
      cluster.crash('eu-2');
      await cluster.time.sleep(MINUTE_MS);
      expect(lagMs()).toBeLessThan(1_000);
      await putShortLived(cluster, 'short', 1);
      await cluster.time.sleep(2 * MINUTE_MS);
      expect(lagMs()).toBeGreaterThan(MINUTE_MS);
      await cluster.start('eu-2');
      await untilStable(cluster);
      await cluster.time.sleep(MINUTE_MS);
      expect([held(cluster).flat(), lagMs() < 1_000]).toEqual([[], true]);
    }));

  it('count as late while a strong namespace lacks the majority to remove them', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster
        .node('us-1')
        .service.namespaces.put('exact', { mode: 'strong', keepDeletedSeconds: 0 }, optionsOf());
      await putShortLived(cluster, 'short', 5, 'exact');
      for (const node of ['eu-1', 'ap-1']) cluster.crash(node);
      await cluster.time.sleep(3 * MINUTE_MS);
      expect(cluster.node('us-1').metrics().removal.lagMs).toBeGreaterThan(2 * MINUTE_MS);
      for (const node of ['eu-1', 'ap-1']) await cluster.start(node);
      await cluster.time.sleep(2 * MINUTE_MS);
      expect(cluster.node('us-1').metrics().removal.lagMs).toBeLessThan(1_000);
    }));

  it('do not come back with a disk that is restored from a copy', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const key of keys.slice(0, 20)) await cluster.put('us-1', key, 'x');
      await cluster.settle();
      const copy = cluster.disk('ap-1').copy();
      await removeAll(cluster, 'us-1', keys.slice(0, 19));
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster)).toEqual([['key-19'], ['key-19'], ['key-19']]);
      cluster.crash('ap-1');
      cluster.member('ap-1').disk = copy;
      await cluster.start('ap-1');
      // By then it has found that it is older than the others remember.
      await cluster.time.sleep(STARTUP_HELLO_WAIT_MS);
      for (let seconds = 0; seconds < 20; seconds++) {
        for (const node of NODES) expect(await cluster.get(node, 'key-3')).toEqual([]);
        await cluster.time.sleep(1_000);
      }
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster)).toEqual([['key-19'], ['key-19'], ['key-19']]);
    }));

  it('are removed by one of the nodes that share a store', () =>
    onCluster({ us: 1, eu: { sharing: 2 } }, async (cluster) => {
      for (const key of keys.slice(0, 10)) await cluster.put('us-1', key, 'x');
      await removeAll(cluster, 'eu-2', keys.slice(0, 10));
      await cluster.time.sleep(MINUTE_MS);
      const removed = ['eu-1', 'eu-2'].map((node) => cluster.node(node).metrics().removal.removed);
      expect(removed.toSorted((left, right) => left - right)).toEqual([0, 10]);
    }));
});

describe('the change feed', () => {
  it('lists removed keys for an hour, and then lets readers begin again', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const node = cluster.node('us-1');
      for (const key of ['gone', 'kept']) await cluster.put('us-1', key, 'x');
      const { upTo } = await node.service.changeFeed.after(0, 100, undefined);
      await removeAll(cluster, 'us-1', ['gone']);
      await cluster.time.sleep(MINUTE_MS);
      expect(held(cluster, ['us-1'])).toEqual([['kept']]);
      const later = await node.service.changeFeed.after(upTo, 100, 'default');
      expect(later.changes.map(({ record }) => [record.key, record.siblings])).toEqual([['gone', []]]);
      await cluster.time.sleep(REMOVED_KEY_RETENTION_MS);
      expect(await codeOf(node.service.changeFeed.after(upTo, 100, undefined))).toBe('CHANGES_FORGOTTEN');
      expect((await node.service.changeFeed.after(later.upTo, 100, undefined)).changes).toEqual([]);
      const first = await node.service.changeFeed.after(0, 1, undefined);
      const second = await node.service.changeFeed.after(first.upTo, 100, undefined);
      expect([first, second].flatMap(({ changes }) => changes.map(({ record }) => record.key))).toEqual(['kept']);
    }));

  it('does not hide from a reader what was removed before a restart', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'gone', 'x');
      const { upTo } = await cluster.node('us-1').service.changeFeed.after(0, 100, undefined);
      await removeAll(cluster, 'us-1', ['gone']);
      await cluster.time.sleep(MINUTE_MS);
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(await codeOf(cluster.node('us-1').service.changeFeed.after(upTo, 100, undefined))).toBe(
        'CHANGES_FORGOTTEN',
      );
      expect((await cluster.node('us-1').service.changeFeed.after(0, 100, undefined)).changes).toEqual([]);
    }));
});

describe('a pass over the only replica', () => {
  const key = storedKey('0');

  /** Writes so many tombstones, and starts a collector that passes once a second. */
  async function collecting({ store, clock }: StoreAlone, length: number) {
    const rowOf = (sequence: number, body: Uint8Array | null = null) =>
      encodeRecord(record([sibling(dot(store.id, sequence), 1, { body })]));
    const keys = Array.from({ length }, (_none, at) => storedKey(`${at}`));
    await store.update(keys, () => ({
      writes: keys.map((one) => ({ key: one, record: rowOf(1) })),
      result: undefined,
    }));
    const facts = {
      isChanging: false,
      isBootstrapped: true,
      isUpToDate: true,
      backedUp: length,
      isKept: false,
      read: 0,
      afterScan: (): unknown => undefined,
    };
    const collector = new GarbageCollector(
      stub({
        store,
        clock,
        clusterClock: clock,
        log: SILENT_LOG,
        self: { store: 'us-1' },
        catalog: {
          layout: facts,
          byId: () => ({}),
          replicas: () => [],
          replicasRequiredForGc: () => [{ store: 'us-1' }],
        },
        status: statusWith(() => ({ isBootstrapped: facts.isBootstrapped, isVerified: facts.isUpToDate })),
        appliedSequences: { claimsIncludingOwn: () => vector({ [store.id]: store.sequence }) },
        localStore: { removedSummaries: new RemovedSummaries() },
        storeChunks: { onRemoved: () => {} },
      }),
      stub({
        everyMs: 1_000,
        mayRemoveUpTo: () => facts.backedUp,
        linkOwner: { isTaskAssignedHere: () => true },
        throttle: { endLocalThrottling: () => {} },
        promises: { expiryCutoffMs: 0 },
        removedKeys: { add: () => {} },
        retention: {
          sampleSequence: () => {},
          isRetained: () => ++facts.read > 0 && facts.isKept,
          remainingRetention: (rows) => ({ slackMs: 0, isOver: () => rows.length > 0 && !facts.isKept }),
        },
        registerGc: {
          removeEligible: async () => {
            await facts.afterScan();
            return { left: [], removed: 0, failed: 0, onTheirWay: 0 };
          },
        },
      }),
    );
    collector.job.start();
    return { collector, facts, write: (body: Uint8Array | null) => putRow(store, key, rowOf(2, body)) };
  }

  it.each<[string, string, (scene: Awaited<ReturnType<typeof collecting>>) => unknown]>([
    ['removes', 'nothing has changed', () => {}],
    ['keeps', 'the key was written', ({ write }) => write(Uint8Array.of(1))],
    ['keeps', 'the key was deleted again', ({ write }) => write(null)],
    ['keeps', 'a change of the layout has begun', ({ facts }) => Object.assign(facts, { isChanging: true })],
    ['keeps', 'a bootstrap has begun', ({ facts }) => Object.assign(facts, { isBootstrapped: false })],
    ['keeps', 'the disk has turned out old', ({ facts }) => Object.assign(facts, { isUpToDate: false })],
    ['keeps', 'the node has stopped', ({ collector }) => collector.job.stop()],
  ])('%s a row if %s since its scan', (expected, _name, change) =>
    onStore(async (alone) => {
      const scene = await collecting(alone, 1);
      scene.facts.afterScan = () => change(scene);
      await alone.time.sleep(1_500);
      expect((await alone.store.get(key)) ? 'keeps' : 'removes').toBe(expected);
    }),
  );

  it.each([{ backedUp: 0 }, { isKept: true }])(
    'reads a page that waits (%j) once, and removes it when the wait is over',
    (wait) =>
      onStore(async (alone) => {
        const { collector, facts } = await collecting(alone, 257);
        Object.assign(facts, wait);
        await alone.time.sleep(3_500);
        expect(collector.metrics()).toMatchObject({ removed: 0, waitingKeys: 257 });
        expect(facts.read).toBeLessThan(300);
        Object.assign(facts, { backedUp: 257, isKept: false });
        await alone.time.sleep(1_000);
        expect(collector.metrics()).toMatchObject({ removed: 257, waitingKeys: 0 });
      }),
  );
});
