// @module-tag ci

import { tmpdir } from 'node:os';
import { plainKeyOf, type RecordKey } from '@meridian/core/base/ids';
import { carries, decoded } from '@meridian/core/protocol/messages.testing';
import { encodeMessage } from '@meridian/core/protocol/wire';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { encodeCompressedValue } from '@meridian/core/record/values/compressed-value';
import { describe, expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../../../../test/simulation/ports/seeded-random.ts';
import type { Backup } from '../../../ports/backup-target.ts';
import { type BackupNamespace, MergedRows } from '../../../restore/merge/merged-rows.ts';
import { findRestorePointAt } from '../../../restore/points/restore-point.ts';
import { listBackup } from '../../backup/listing.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS, valuesOf } from '../../cluster.testing.ts';
import type { PortableRecord } from '../../service/replication.ts';
import { EXACT, NODES, onStrongCluster } from '../../strong/registers/strong-cluster.testing.ts';

const MIB = 1024 * 1024;
const encoder = new TextEncoder();
const orders = (count: number, first = 0): string =>
  JSON.stringify({ orders: Array.from({ length: count }, (_none, at) => ({ id: (first + at) ** 2, state: 'sent' })) });
/** One is compressed at once, the other in a thread. */
const [SMALL, LARGE] = [orders(100), orders(9_000)];

function rowOf(cluster: TestCluster, node: string, key: string) {
  const found = [...cluster.disk(node).durableRows()].find(([stored]) => plainKeyOf(stored) === key);
  if (!found) throw new Error(`${key} is not on the disk of ${node}`);
  return { key: found[0], bytes: found[1] };
}

/** All disks have the same bytes, and far fewer than the value. */
function expectPacked(cluster: TestCluster, key: string, value: string): void {
  const rows = NODES.map((node) => Buffer.from(rowOf(cluster, node, key).bytes).toString('latin1'));
  expect(new Set(rows).size).toBe(1);
  expect(rows[0]?.length).toBeLessThan(value.length / 2);
}

/** Changes one bit in the middle of a row, where a value is. */
async function damage(cluster: TestCluster, node: string, name: string): Promise<void> {
  const { key, bytes } = rowOf(cluster, node, name);
  const record = bytes.map((byte, at) => (at === bytes.length >> 1 ? byte ^ 1 : byte));
  await cluster.member(node).process?.store.update([key], () => ({ writes: [{ key, record }], result: undefined }));
}

const listed = async (cluster: TestCluster, namespace: string, more: object = {}, options = optionsOf()) =>
  (await cluster.node('eu-1').service.listing.list(namespace, { prefix: '', limit: 99, ...more }, options)).items;

describe('a large value', () => {
  it.each([SMALL, LARGE])(
    'is compressed once, although each node has another zstd, and every reader gets it whole',
    (value) =>
      onCluster(THREE_REGIONS, async (cluster) => {
        for (const node of NODES) await cluster.put(node, node, value);
        await cluster.settle();
        for (const key of NODES) expectPacked(cluster, key, value);
        expect(new Set(NODES.map((key) => rowOf(cluster, 'us-1', key).bytes.length)).size).toBeGreaterThan(1);
        for (const level of ['eventual', 'session', 'quorum', 'strong'] as const)
          expect(await cluster.get('ap-1', 'us-1', { level })).toEqual([value]);
        expect((await listed(cluster, 'default')).map((item) => valuesOf(item as never))).toEqual(
          NODES.map(() => [value]),
        );
        const [bare] = await listed(cluster, 'default', { withBodies: false });
        expect(bare?.values).toMatchObject([{ body: { length: 0 }, contentType: 'text/plain' }]);
      }),
  );

  it('stays plain if it is short, random or of a compressed type', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const random = new SeededRandom(1);
      const values = [
        { body: encoder.encode(SMALL).subarray(0, 1_023), contentType: 'text/plain' },
        { body: Uint8Array.from({ length: 4_000 }, () => random.below(256)), contentType: 'text/plain' },
        { body: encoder.encode(SMALL), contentType: 'image/png' },
      ];
      for (const value of values) {
        await cluster.node('us-1').service.keyValues.put('default', 'key', value, undefined, optionsOf());
        expect(Buffer.from(rowOf(cluster, 'us-1', 'key').bytes).includes(Buffer.from(value.body))).toBe(true);
      }
    }));

  it.each(['default', EXACT])('can be merged into and given a TTL in the namespace %s', (namespace) =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      const { keyValues } = cluster.node('eu-1').service;
      const options = optionsOf({ level: 'quorum' });
      const value = { body: encoder.encode(SMALL), contentType: 'application/json' };
      await cluster.node('us-1').service.keyValues.put(namespace, 'key', value, undefined, options);
      await keyValues.edit(namespace, 'key', { kind: 'merge', patch: encoder.encode('{"paid":true}') }, options);
      await keyValues.edit(namespace, 'key', { kind: 'touch', ttlMs: 99_000 }, options);
      expect(await codeOf(keyValues.edit(namespace, 'key', { kind: 'increment', by: 1 }, options))).toBe('WRONG_TYPE');
      const response = await keyValues.get(namespace, 'key', options);
      expect(JSON.parse(valuesOf(response).join())).toEqual({ ...JSON.parse(SMALL), paid: true });
      expect(response.values).toMatchObject([{ contentType: 'application/json', expiresAtMs: expect.any(Number) }]);
      expect(rowOf(cluster, 'eu-1', 'key').bytes.length).toBeLessThan(SMALL.length / 2);
    }),
  );

  it('is known as a repeated request by a node that packs it differently', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      const conditions = { idempotencyKey: 'once' };
      for (const node of NODES) expect((await clients.put(node, 'key', LARGE, conditions)).head.version).toBe(1);
      expect(await clients.get('ap-1', 'key')).toBe(LARGE);
      expect(await clients.relaxed('us-1', 'key')).toBe(LARGE);
      const items = await listed(cluster, EXACT, {}, optionsOf({ level: 'strong' }));
      expect(items.map((item) => valuesOf(item as never))).toEqual([[LARGE]]);
    }));

  it('is shown in a conflict, in the ledger, and when it is restored from there', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { namespaces, ledger } = cluster.node('us-1').service;
      await namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.settle();
      for (const namespace of ['default', 'last']) {
        await cluster.put('us-1', 'key', SMALL, { in: namespace, context: '', rejectsOverlap: false });
        await cluster.put('us-1', 'key', LARGE, { in: namespace, context: '', rejectsOverlap: false });
      }
      expect(await cluster.get('us-1', 'key', { acceptsCompressed: () => true })).toEqual([LARGE, SMALL]);
      await cluster.put('us-1', 'key', 'next', { in: 'last' });
      const [hidden] = (await ledger.list('last', 'key', optionsOf())).items;
      expect(hidden?.value).toMatchObject({ contentType: 'text/plain', body: { length: SMALL.length } });
      await ledger.restore('last', 'key', hidden?.id ?? '', optionsOf());
      expect(await cluster.get('us-1', 'key', { in: 'last' })).toEqual([SMALL]);
    }));

  it('is exported plain, and replicas agree again after one has imported that', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { changeFeed } = cluster.node('us-1').service;
      // A value that replaces the count of another store is kept in a form of its own.
      await cluster
        .node('ap-1')
        .service.keyValues.edit('default', 'counted', { kind: 'increment', by: 1 }, optionsOf());
      await cluster.settle();
      cluster.passes = (from, _to, { kind }) => from !== 'us-1' || kind !== 'replicationBatch';
      for (const key of ['key', 'counted']) await cluster.put('us-1', key, SMALL);
      const records = (await changeFeed.after(0, 99, 'default')).changes.map(({ record }) => record);
      for (const { siblings } of records) expect(atob(siblings[0]?.body ?? '')).toContain(SMALL);
      const { recordImport } = cluster.node('eu-1').service;
      const counted = records.find(({ key }) => key === 'counted') as PortableRecord;
      const compressed = { ...counted, stored: rowOf(cluster, 'us-1', 'counted').bytes.toBase64() };
      expect(await codeOf(recordImport.importRecords([compressed], optionsOf()))).toBe('INVALID_BODY');
      await recordImport.importRecords(records, optionsOf());
      expect(rowOf(cluster, 'eu-1', 'key').bytes.length).toBeGreaterThan(SMALL.length);
      cluster.passes = () => true;
      await cluster.time.sleep(30_000);
      for (const key of ['key', 'counted']) expectPacked(cluster, key, SMALL);
    }));

  it('is not decompressed for a strong listing without values', () =>
    onStrongCluster({ eu: 1 }, {}, async (clients, cluster) => {
      await clients.put('eu-1', 'key', LARGE, undefined, { ttlSeconds: 99 });
      const onDecompress = vi.fn();
      expect(
        await listed(cluster, EXACT, { withBodies: false }, optionsOf({ level: 'strong', onDecompress })),
      ).toHaveLength(1);
      expect(onDecompress).not.toHaveBeenCalled();
      await clients.get('eu-1', 'key', { onDecompress });
      expect(onDecompress).toHaveBeenCalledWith(LARGE.length);
    }));

  it('is not decompressed for a reader that has no room for it', () =>
    onStrongCluster({ eu: 1 }, {}, async (clients, cluster) => {
      await clients.put('eu-1', 'key', LARGE);
      const onDecompress = (bytes: number): void => {
        throw new Error(`no room for ${bytes} bytes`);
      };
      const rejection = `no room for ${LARGE.length} bytes`;
      await expect(listed(cluster, EXACT, {}, optionsOf({ level: 'strong', onDecompress }))).rejects.toThrow(rejection);
      await expect(clients.get('eu-1', 'key', { onDecompress })).rejects.toThrow(rejection);
    }));

  it('counts plain for the size of pages and records, however small it becomes', () =>
    onCluster({ eu: 1 }, async (cluster) => {
      const value = 'x'.repeat(8 * MIB);
      for (const key of ['a', 'b', 'c', 'd']) await cluster.put('eu-1', key, value);
      expect((await listed(cluster, 'default')).length).toBeLessThan(4);
      const { changeFeed } = cluster.node('eu-1').service;
      const first = await changeFeed.after(0, 99, 'default');
      const second = await changeFeed.after(first.upTo, 99, 'default');
      expect([first, second].map(({ changes }) => changes.map(({ record }) => record.key))).toEqual([['a'], ['b']]);
      const codes = [];
      for (let at = 0; at < 12; at++)
        codes.push(await codeOf(cluster.put('eu-1', 'a', value, { context: '', rejectsOverlap: false })));
      expect(codes.slice(-2)).toEqual(['no error', 'VALUE_TOO_LARGE']);
    }));
});

describe('a compressed value that is corrupt', () => {
  let backup: Backup;

  it('in a row is read from another replica, and replaced', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', SMALL);
      await cluster.settle();
      await damage(cluster, 'eu-1', 'key');
      for (const level of ['eventual', 'session', 'quorum'] as const)
        expect(await cluster.get('eu-1', 'key', { level })).toEqual([SMALL]);
      await cluster.time.sleep(30_000);
      expectPacked(cluster, 'key', SMALL);
      expect(cluster.node('eu-1').metrics()).toMatchObject({ recordsCorrupt: 1, recordsReplaced: 1 });
    }));

  it('in the only replica is named by each call that needs it, and can be replaced or deleted', () =>
    onCluster({ eu: 1 }, async (cluster) => {
      const { namespaces, changeFeed, keyValues } = cluster.node('eu-1').service;
      await namespaces.put('other', {}, optionsOf());
      for (const key of ['key', 'gone']) {
        await cluster.put('eu-1', key, SMALL);
        await damage(cluster, 'eu-1', key);
      }
      for (const call of [cluster.get('eu-1', 'gone'), listed(cluster, 'default'), changeFeed.after(0, 99, 'default')])
        await expect(call).rejects.toMatchObject({ code: 'REPLICA_UNAVAILABLE', message: /corrupt/ });
      expect(await codeOf(changeFeed.after(0, 99, 'other'))).toBe('no error');
      await cluster.put('eu-1', 'key', 'again');
      await keyValues.delete('default', 'gone', undefined, optionsOf());
      expect((await listed(cluster, 'default')).map((item) => valuesOf(item as never))).toEqual([['again']]);
    }));

  it('in a backup is restored from another store', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', SMALL);
      await cluster.settle();
      await damage(cluster, 'ap-1', 'key');
      await cluster.node('us-1').service.backups.start({ target: 'file:///backups' }, optionsOf());
      await cluster.settle();
      backup = cluster.simulated.backups;
    }).then(async () => {
      const merged = await MergedRows.open(tmpdir(), () => true);
      await merged.readCopies(
        backup,
        findRestorePointAt((await listBackup(backup.target)).segments, Number.MAX_SAFE_INTEGER),
      );
      const [namespace] = await merged.namespaces();
      const keys = [];
      for await (const key of merged.keys(namespace as BackupNamespace)) keys.push(key);
      await merged.close();
      expect([merged.corruptRowCount, keys.map((key) => valuesOf(key as never))]).toEqual([1, [[SMALL]]]);
    }));

  it('in a row that was not sent yet holds up no other key', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const other of ['eu-1', 'ap-1']) cluster.split('us-1', other);
      await cluster.put('us-1', 'key', SMALL);
      await damage(cluster, 'us-1', 'key');
      await cluster.put('us-1', 'other', 'value');
      cluster.heal();
      await cluster.time.sleep(60_000);
      expect(await cluster.get('eu-1', 'other')).toEqual(['value']);
    }));

  it('in a forwarded write is rejected before it reaches the store', () => {
    const { body, contentType } = encodeCompressedValue({
      contentType: 'text/plain',
      plainBytes: 9,
      frame: encoder.encode('frame'),
    });
    const receive = (sent: Uint8Array) => {
      const mutation = { kind: 'put', value: { body: sent, contentType, ttlMs: null } } as const;
      const write = { key: 'key' as RecordKey, mutation, context: undefined, session: EMPTY_VECTOR };
      const call = { kind: 'write', write, level: 'eventual' } as const;
      const wire = encodeMessage({ kind: 'request', id: 1, requestId: 'test', timeoutMs: 1_000, call });
      const request = decoded(wire);
      return carries(request, 'write') && request.call.write.mutation;
    };
    expect(receive(body)).toMatchObject({ value: { body, contentType } });
    expect(() => receive(body.subarray(0, -1))).toThrow('a compressed value is corrupt');
  });

  it('in a register leaves the other replicas to reply', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'key', SMALL);
      await cluster.time.sleep(20_000);
      await damage(cluster, 'eu-1', 'key');
      for (const node of NODES) expect(await clients.get(node, 'key')).toBe(SMALL);
      expect(await clients.relaxed('eu-1', 'key')).toBe(SMALL);
    }));

  it.each([
    ['eventual', { us: 1, eu: 1 }],
    ['eventual', { eu: 1 }],
    ['strong', { eu: 1 }],
  ] as const)('in a message is not stored (%s, %o)', (mode, placement) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('far', { mode, placement }, optionsOf());
      await cluster.settle();
      cluster.simulated.injectsMalformedMessages = true;
      const { network } = cluster.simulated;
      const send = network.send.bind(network);
      let corrupt = 0;
      const changed = (part: unknown): unknown => {
        if (Array.isArray(part)) return part.map(changed);
        if (!(part instanceof Uint8Array) || part.length < 150) return part;
        corrupt += 1;
        return part.map((byte, at) => (at === 100 ? byte ^ 1 : byte));
      };
      network.send = (from, to, message) => send(from, to, changed(message) as typeof message);
      await codeOf(cluster.put('us-1', 'key', SMALL, { in: 'far' }));
      await cluster.settle();
      expect(corrupt).toBeGreaterThan(0);
      expect(() => rowOf(cluster, 'eu-1', 'key')).toThrow('not on the disk');
      network.send = send;
      await cluster.time.sleep(30_000);
      expect(await cluster.get('eu-1', 'key', { in: 'far' })).toEqual('us' in placement ? [SMALL] : []);
    }),
  );
});
