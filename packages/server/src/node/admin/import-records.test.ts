// @module-tag ci

import type { StoreId } from '@meridian/core/base/ids';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import type { PortableRecord } from '../service/replication.ts';
import { GONE, portableRecord as record } from './portable-record.testing.ts';

const keys = Array.from({ length: 40 }, (_none, at) => `key-${at}`);

describe('an import of records', () => {
  it('applies each record once at all replicas, however often it is sent', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const records = keys.map((key, at) => record(key, GONE, at + 1));
      const first = await cluster.node('us-1').service.recordImport.importRecords(records, optionsOf());
      expect(first).toEqual({ applied: keys.length, ignored: 0, concurrent: 0 });
      const again = await cluster.node('eu-1').service.recordImport.importRecords(records, optionsOf());
      expect(again).toEqual({ applied: 0, ignored: keys.length, concurrent: 0 });
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'key-7')).toEqual(['x']);
    }));

  it('counts the keys that have concurrent values afterwards', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key-1', 'own');
      const response = await cluster
        .node('us-1')
        .service.recordImport.importRecords([record('key-1', GONE, 1), record('key-2', GONE, 2)], optionsOf());
      expect(response).toEqual({ applied: 2, ignored: 0, concurrent: 1 });
    }));

  it('counts records of all stores in the region', () =>
    onCluster({ us: 2, eu: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1 } }, optionsOf());
      const records = keys.map((key, at) => record(key, GONE, at + 1, { namespace: 'near' }));
      expect(await cluster.node('us-1').service.recordImport.importRecords(records, optionsOf())).toMatchObject({
        applied: keys.length,
        ignored: 0,
      });
      expect(await cluster.node('eu-1').service.recordImport.importRecords(records, optionsOf())).toMatchObject({
        applied: 0,
        ignored: keys.length,
      });
    }));

  it('fails if no replica has the records on disk', () =>
    onCluster({ us: 2, eu: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1 } }, optionsOf());
      cluster.passes = (_from, to, message) => !(to === 'us-2' && carries(message, 'merge'));
      const records = keys.map((key, at) => record(key, GONE, at + 1, { namespace: 'near' }));
      expect(await codeOf(cluster.node('us-1').service.recordImport.importRecords(records, optionsOf()))).toBe(
        'OUTCOME_UNKNOWN',
      );
    }));

  it('rejects writes that a store of this cluster has not made', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const node of ['us-1', 'eu-1']) {
        const future = record('key', cluster.storeId(node), 1_000_000);
        expect(await codeOf(cluster.node('us-1').service.recordImport.importRecords([future], optionsOf()))).toBe(
          'INVALID_BODY',
        );
        const dependsOnIt = record('key', GONE, 1, {
          siblings: [
            {
              ...(record('key', GONE, 1).siblings[0] as PortableRecord['siblings'][0]),
              session: { [cluster.storeId(node)]: 1_000_000 },
            },
          ],
        });
        expect(await codeOf(cluster.node('us-1').service.recordImport.importRecords([dependsOnIt], optionsOf()))).toBe(
          'INVALID_BODY',
        );
      }
    }));

  it('rejects writes of a store until that store has sent a message since the start', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('eu-1', 'key', 'one');
      await cluster.settle();
      const euStore = cluster.storeId('eu-1');
      cluster.crash('us-1');
      cluster.crash('eu-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(
        await codeOf(
          cluster.node('us-1').service.recordImport.importRecords([record('other', euStore, 1_000_000)], optionsOf()),
        ),
      ).toBe('REPLICA_UNAVAILABLE');
      expect(
        await codeOf(cluster.node('us-1').service.recordImport.importRecords([record('key', euStore, 1)], optionsOf())),
      ).toBe('no error');
    }));

  it('asks each store once about many records', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      let asked = 0;
      cluster.passes = (_from, _to, message) => {
        if (carries(message, 'status')) asked += 1;
        return true;
      };
      const store = cluster.storeId('eu-1');
      for (const key of keys) await cluster.put('eu-1', key, 'x');
      await cluster.node('us-1').service.recordImport.importRecords(
        keys.map((key, at) => record(key, store, at + 1)),
        optionsOf(),
      );
      expect(asked).toBeLessThan(3);
    }));

  it('brings the records to a replica that missed them, once it can be reached', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('ap-1');
      await cluster.settle();
      cluster.passes = (_from, to, message) => !(to === 'eu-1' && carries(message, 'merge'));
      const records = keys.map((key, at) => record(key, GONE, at + 1));
      expect(await cluster.node('us-1').service.recordImport.importRecords(records, optionsOf())).toMatchObject({
        applied: keys.length,
      });
      cluster.passes = () => true;
      // Pending comparisons survive a restart.
      cluster.crash('us-1');
      for (const node of ['us-1', 'ap-1']) await cluster.start(node);
      await cluster.time.sleep(30_000);
      for (const node of ['eu-1', 'ap-1'])
        for (const key of keys) expect(await cluster.get(node, key), `${key} at ${node}`).toEqual(['x']);
    }));

  it('lets sessions that have read the records continue, though their stores had other ids in the old cluster', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.settle();
      const former = 'us-1.ofaclustergone' as StoreId;
      await cluster.node('eu-1').service.recordImport.importRecords([record('key', former, 7)], optionsOf());
      const { head } = await cluster.node('eu-1').service.keyValues.get('default', 'key', optionsOf());
      const session = { level: 'session', session: head.session } as const;
      for (const node of ['us-1', 'eu-1', 'ap-1'])
        expect(await codeOf(cluster.get(node, 'key', session))).toBe('no error');
    }));

  it('schedules another comparison for records that arrive during one', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      // Other namespaces keep the comparison busy after it has finished the default one.
      for (let at = 0; at < 20; at++) await cluster.node('us-1').service.namespaces.put(`later-${at}`, {}, optionsOf());
      // The first message with a record is lost. A comparison repeats it, and during that another record is lost.
      const isLost = [true, false, true];
      let merges = 0;
      let late: Promise<unknown> | undefined;
      cluster.passes = (_from, to, message) => {
        if (to !== 'eu-1' || !carries(message, 'merge')) return true;
        merges += 1;
        if (merges === 2)
          late = cluster
            .node('us-1')
            .service.recordImport.importRecords([record('a', GONE, 2)], optionsOf({ timeoutMs: 500 }));
        return !isLost[merges - 1];
      };
      await cluster.node('us-1').service.recordImport.importRecords([record('key-0', GONE, 1)], optionsOf());
      await cluster.time.sleep(60_000);
      await late;
      expect(merges).toBe(4);
      for (const key of ['key-0', 'a']) expect(await cluster.get('eu-1', key)).toEqual(['x']);
    }));

  it('rejects values whose write was made for a dropped namespace or for another key', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const node = cluster.node('us-1');
      await node.service.namespaces.put('shop', {}, optionsOf());
      await cluster.put('eu-1', 'cart', 'full', { in: 'shop' });
      await cluster.put('us-1', 'gone', 'x', { in: 'shop' });
      await node.service.keyValues.delete('shop', 'gone', undefined, optionsOf());
      await cluster.settle();
      const exported = (await node.service.changeFeed.after(0, 100, 'shop')).changes.map((change) => change.record);
      expect(await node.service.recordImport.importRecords(exported, optionsOf())).toEqual({
        applied: 0,
        ignored: 2,
        concurrent: 0,
      });
      const moved = exported.map((one) => ({ ...one, key: `${one.key}-2` }));
      expect(await codeOf(node.service.recordImport.importRecords(moved, optionsOf()))).toBe('INVALID_BODY');
      await node.service.drops.drop('shop', optionsOf());
      await node.service.namespaces.put('shop', {}, optionsOf());
      await cluster.settle();
      expect(await codeOf(node.service.recordImport.importRecords(exported, optionsOf()))).toBe('INVALID_BODY');
      // Deletes are taken, because they drop no value.
      const deletes = exported.filter(({ siblings }) => siblings.every(({ body }) => body === null));
      expect(await node.service.recordImport.importRecords(deletes, optionsOf())).toEqual({
        applied: 0,
        ignored: 1,
        concurrent: 0,
      });
    }));

  it('rejects them at a node without a replica too, but takes the old value of a collected key', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { service } = cluster.node('us-1');
      const importElsewhere = (records: readonly PortableRecord[]) =>
        codeOf(cluster.node('eu-1').service.recordImport.importRecords(records, optionsOf()));
      await service.namespaces.put('shop', { placement: { us: 1 } as Placement }, optionsOf());
      await cluster.put('us-1', 'cart', 'full', { in: 'shop' });
      await cluster.settle();
      const exported = (await service.changeFeed.after(0, 100, 'shop')).changes.map((change) => change.record);
      expect(await importElsewhere(exported)).toBe('no error');
      expect(await importElsewhere(exported.map((one) => ({ ...one, key: 'other' })))).toBe('INVALID_BODY');
      await service.keyValues.delete('shop', 'cart', undefined, optionsOf());
      await cluster.time.sleep(60_000);
      const { replicas } = await service.inspection.inspect('shop', 'cart', optionsOf());
      expect(replicas[0]?.copy?.clock).toEqual({});
      expect(await importElsewhere(exported)).toBe('no error');
    }));

  it.each(['eu-1', 'us-1'])('takes at %s a write that only one node of a shared store knows of', (at) =>
    onCluster({ us: 1, eu: { sharing: 2 }, ap: 1 }, async (cluster) => {
      // Other nodes do not receive what eu-2 writes, even if eu-1 finds some of it in the database.
      cluster.passes = (from, _to, message) =>
        from === 'eu-2' ? message.kind === 'response' : message.kind !== 'replicationBatch';
      for (const key of keys) await cluster.put('eu-2', key, 'x');
      const { changes } = await cluster.node('eu-2').service.changeFeed.after(0, 100, 'default');
      const response = await cluster.node(at).service.recordImport.importRecords(
        changes.map((change) => change.record),
        optionsOf(),
      );
      expect(response.applied).toBe(at === 'eu-1' ? 0 : keys.length);
    }),
  );
});
