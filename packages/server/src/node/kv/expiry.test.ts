// @module-tag ci

import type { RecordKey } from '@meridian/core/base/ids';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { holdsValue } from '@meridian/core/record/view/key-parts';
import { describe, expect, it } from 'vitest';
import { EPOCH_MS } from '../../../../../test/simulation/ports/virtual-time.ts';
import {
  codeOf,
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
  valuesOf,
} from '../cluster.testing.ts';

const HOUR_MS = 3_600_000;
/** Nodes tell each other their clocks every half second. */
const TOLD_MS = 700;
const SOON_MS = 500;
const NODES = ['us-1', 'eu-1', 'ap-1'];

function textValue(text: string, ttlSeconds?: number) {
  return { body: new TextEncoder().encode(text), contentType: 'text/plain', ttlSeconds };
}

function put(cluster: TestCluster, node: string, key: string, ttlSeconds: number, namespace = 'default') {
  return cluster.node(node).service.keyValues.put(namespace, key, textValue(key, ttlSeconds), undefined, optionsOf());
}

async function isDeleted(cluster: TestCluster, node: string, key: string, namespace = 'default'): Promise<boolean> {
  return (await cluster.node(node).service.keyValues.delete(namespace, key, undefined, optionsOf())).existed;
}

/** The nodes on whose disks the bytes of a value are left. */
function holdersOf(cluster: TestCluster, key: string, namespace = 'default.1'): readonly string[] {
  return NODES.filter((node) => {
    const bytes = cluster.member(node).disk.durableRecord(`${namespace}\0${key}` as RecordKey);
    if (!bytes) return false;
    const record = decodeRecord(bytes);
    return holdsValue(record) || record.ledger.length > 0;
  });
}

async function setClock(cluster: TestCluster, node: string, offsetMs: number): Promise<void> {
  cluster.simulated.jumpClock(cluster.member(node), offsetMs);
  await cluster.time.sleep(TOLD_MS);
}

function nowMs(cluster: TestCluster): number {
  return EPOCH_MS + cluster.time.nowMs;
}

describe('a delete of an expired value', () => {
  it('removes its bytes from all replicas, and reports that there was no value', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await put(cluster, 'us-1', 'secret', 1);
      await cluster.time.sleep(1_500);
      expect(holdersOf(cluster, 'secret')).toEqual(NODES);
      expect(await isDeleted(cluster, 'eu-1', 'secret')).toBe(false);
      await cluster.time.sleep(SOON_MS);
      expect(holdersOf(cluster, 'secret')).toEqual([]);
    }));

  it('removes its bytes in a strong namespace within seconds', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
      await put(cluster, 'us-1', 'secret', 1, 'exact');
      const holders = () =>
        NODES.filter((node) => {
          const rows = [...cluster.member(node).disk.durableRows()];
          return rows.some(([key, bytes]) => key.endsWith('\0secret') && Buffer.from(bytes).includes('secret'));
        });
      await cluster.settle();
      expect(holders()).toEqual(NODES);
      expect(await isDeleted(cluster, 'eu-1', 'secret', 'exact')).toBe(false);
      await cluster.settle();
      expect(holders()).toEqual([]);
    }));

  it('writes nothing if it is repeated, or if the key never existed', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await put(cluster, 'us-1', 'secret', 1);
      await cluster.time.sleep(1_500);
      await isDeleted(cluster, 'us-1', 'secret');
      const { sequence } = cluster.node('us-1').metrics();
      expect(await isDeleted(cluster, 'us-1', 'secret')).toBe(false);
      expect(await isDeleted(cluster, 'us-1', 'never written')).toBe(false);
      expect(cluster.node('us-1').metrics().sequence).toBe(sequence);
    }));

  it('removes its bytes at level quorum, and through a node without a replica', () =>
    onCluster({ ...THREE_REGIONS, far: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1, eu: 1, ap: 1 } }, optionsOf());
      await cluster.settle();
      for (const [key, node, level] of [
        ['one', 'far-1', 'eventual'],
        ['two', 'ap-1', 'quorum'],
      ] as const) {
        await put(cluster, 'us-1', key, 1, 'near');
        await cluster.time.sleep(1_500);
        const response = await cluster
          .node(node)
          .service.keyValues.delete('near', key, undefined, optionsOf({ level }));
        expect(response.existed).toBe(false);
        await cluster.time.sleep(SOON_MS);
        expect(holdersOf(cluster, key, 'near.1')).toEqual([]);
      }
    }));

  it('removes it from the siblings of a live value, and from the ledger', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.settle();
      for (const [namespace, id] of [
        ['default', 'default.1'],
        ['last', 'last.1'],
      ] as const) {
        cluster.split('us-1', 'eu-1');
        await put(cluster, 'us-1', 'key', 1, namespace);
        // Where the last writer wins, this one must be later.
        await cluster.time.sleep(5);
        await put(cluster, 'eu-1', 'key', 60, namespace);
        cluster.heal();
        await cluster.settle();
        expect(valuesOf(await cluster.node('ap-1').service.keyValues.get(namespace, 'key', optionsOf()))).toHaveLength(
          1,
        );
        expect(await isDeleted(cluster, 'ap-1', 'key', namespace)).toBe(true);
        await cluster.time.sleep(SOON_MS);
        expect(holdersOf(cluster, 'key', id)).toEqual([]);
      }
    }));
});

describe.each([HOUR_MS, -HOUR_MS])('with one clock of three %d ms off', (offsetMs) => {
  const play = (regions: Regions, then: (cluster: TestCluster) => Promise<void>) =>
    onCluster(regions, async (cluster) => {
      await setClock(cluster, 'eu-1', offsetMs);
      await then(cluster);
    });

  it('a value lives as long as requested, wherever it is written and read', () =>
    play(THREE_REGIONS, async (cluster) => {
      for (const writer of NODES) {
        const response = await put(cluster, writer, writer, 10);
        expect(Math.abs((response.expiresAtMs ?? 0) - nowMs(cluster) - 10_000)).toBeLessThan(1_500);
        expect(Math.abs(response.timeMs - nowMs(cluster))).toBeLessThan(1_500);
      }
      await cluster.time.sleep(8_000);
      for (const node of NODES) {
        for (const writer of NODES) expect(await cluster.get(node, writer)).toEqual([writer]);
        const { items } = await cluster
          .node(node)
          .service.listing.list('default', { prefix: '', limit: 10 }, optionsOf());
        expect(items.map(({ key }) => key).toSorted()).toEqual(NODES.toSorted());
      }
      await cluster.time.sleep(4_000);
      for (const node of NODES) for (const writer of NODES) expect(await cluster.get(node, writer)).toEqual([]);
    }));

  it('a delete and a create at that node see a live value', () =>
    play(THREE_REGIONS, async (cluster) => {
      await put(cluster, 'us-1', 'key', 60);
      await cluster.time.sleep(SOON_MS);
      const taken = cluster
        .node('eu-1')
        .service.keyValues.create('default', 'key', textValue('mine', 60), undefined, optionsOf());
      expect(await codeOf(taken)).toBe('KEY_EXISTS');
      expect(await isDeleted(cluster, 'eu-1', 'key')).toBe(true);
      await cluster.time.sleep(SOON_MS);
      expect(await cluster.get('us-1', 'key')).toEqual([]);
    }));

  it('a lock in a strong namespace is neither lost early nor held longer', () =>
    play(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
      const take = (node: string, key: string) =>
        codeOf(cluster.node(node).service.keyValues.create('exact', key, textValue(node, 10), undefined, optionsOf()));
      for (const [holder, other] of [
        ['eu-1', 'us-1'],
        ['us-1', 'eu-1'],
      ] as const) {
        expect(await take(holder, holder)).toBe('no error');
        await cluster.time.sleep(8_000);
        expect(await take(other, holder)).toBe('KEY_EXISTS');
        await cluster.time.sleep(4_000);
        expect(await take(other, holder)).toBe('no error');
      }
    }));

  it('the later of two concurrent writes wins', () =>
    play(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.settle();
      for (const [first, second] of [
        ['eu-1', 'us-1'],
        ['us-1', 'eu-1'],
      ] as const) {
        cluster.split('eu-1', 'us-1');
        cluster.split('eu-1', 'ap-1');
        await cluster.put(first, first, 'earlier', { in: 'last' });
        await cluster.time.sleep(3_000);
        await cluster.put(second, first, 'later', { in: 'last' });
        cluster.heal();
        await cluster.settle();
        for (const node of NODES) expect(await cluster.get(node, first, { in: 'last' })).toEqual(['later']);
      }
    }));

  it('the node corrects it from the first write after a restart, and while its region is cut off', () =>
    play(THREE_REGIONS, async (cluster) => {
      await put(cluster, 'us-1', 'key', 60);
      await cluster.time.sleep(SOON_MS);
      cluster.crash('eu-1');
      await cluster.start('eu-1');
      const response = await put(cluster, 'eu-1', 'first', 60);
      expect(Math.abs((response.expiresAtMs ?? 0) - nowMs(cluster) - 60_000)).toBeLessThan(1_500);
      cluster.split('eu-1', 'us-1');
      cluster.split('eu-1', 'ap-1');
      await cluster.settle();
      expect(await cluster.get('eu-1', 'key')).toEqual(['key']);
      expect(await cluster.get('eu-1', 'first')).toEqual(['first']);
    }));

  it('the node reports it, and when the clock is right again', () =>
    play(THREE_REGIONS, async (cluster) => {
      const aheadMs = () => NODES.map((node) => Math.round(cluster.node(node).metrics().clockAheadMs / 1000) * 1000);
      const said = () =>
        cluster.simulated.log.filter((line) => line.includes('"event":"clock.')).map((line) => line.split(' ')[1]);
      expect([aheadMs(), said()]).toEqual([[0, offsetMs, 0], ['eu-1']]);
      await setClock(cluster, 'eu-1', 0);
      expect([aheadMs(), said()]).toEqual([
        [0, 0, 0],
        ['eu-1', 'eu-1'],
      ]);
    }));

  it('nothing changes when the clock is corrected', () =>
    play(THREE_REGIONS, async (cluster) => {
      await put(cluster, 'eu-1', 'key', 10);
      await cluster.time.sleep(5_000);
      await setClock(cluster, 'eu-1', 0);
      for (const node of NODES) expect(await cluster.get(node, 'key')).toEqual(['key']);
      await cluster.time.sleep(6_000);
      for (const node of NODES) expect(await cluster.get(node, 'key')).toEqual([]);
    }));
});

describe('with two clocks, one an hour ahead', () => {
  it('both nodes use the same time, so a value lives as long as requested', () =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      await setClock(cluster, 'eu-1', HOUR_MS);
      for (const writer of ['us-1', 'eu-1']) {
        await put(cluster, writer, writer, 10);
        await cluster.time.sleep(8_000);
        for (const node of ['us-1', 'eu-1']) expect(await cluster.get(node, writer)).toEqual([writer]);
        await cluster.time.sleep(4_000);
        for (const node of ['us-1', 'eu-1']) expect(await cluster.get(node, writer)).toEqual([]);
      }
    }));
});
