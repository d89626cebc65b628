// @module-tag ci

import type { Edit } from '@meridian/core/record/edits/edit';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { CHOSEN_VALUE_DELAY_MS_MAX } from '../runtime/limits.ts';
import type { NamespaceChange } from '../service/namespaces.ts';

const KIB = 1024;
const text = (bytes: number) => 'x'.repeat(bytes);
const NODES = ['us-1', 'eu-1', 'ap-1'];

async function create(cluster: TestCluster, change: NamespaceChange): Promise<void> {
  await cluster.node('us-1').service.namespaces.put('small', { quotaBytes: 100 * KIB, ...change }, optionsOf());
}

/** Writes keys of 10 KiB until one is rejected. Returns how many were written. */
async function fill(cluster: TestCluster, node: string): Promise<number> {
  for (let at = 0; at < 100; at++) {
    const code = await codeOf(cluster.put(node, `key-${at}`, text(10 * KIB), { in: 'small' }));
    if (code === 'QUOTA_EXCEEDED') return at;
    expect(code).toBe('no error');
  }
  throw new Error('no write was refused');
}

describe.each(['eventual', 'strong'] as const)('a full namespace of mode %s', (mode) => {
  it('lets entries of a hash be removed, and takes no new ones', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { keyValues, namespaces } = cluster.node('us-1').service;
      const change = (patch: string) => {
        const edits = [{ kind: 'merge', patch: Buffer.from(patch), create: true, type: 'hash' }] as const;
        return codeOf(keyValues.update('small', 'hash', { decide: () => ({ result: 0, edits }) }, optionsOf()));
      };
      await create(cluster, { mode });
      expect(await change('{"a":"1","b":"2"}')).toBe('no error');
      await fill(cluster, 'us-1');
      await namespaces.put('small', { mode, quotaBytes: 50 * KIB }, optionsOf());
      await cluster.time.sleep(2_000);
      expect([await change('{"a":null}'), await change('{"c":"3"}')]).toEqual(['no error', 'QUOTA_EXCEEDED']);
    }));

  it('rejects writes in every region, but no deletes and no values that are not larger', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, { mode });
      expect(await fill(cluster, 'us-1')).toBe(9);
      await cluster.time.sleep(2_000);
      for (const node of NODES) {
        const put = (key: string, bytes: number, namespace = 'small') =>
          codeOf(cluster.put(node, key, text(bytes), { in: namespace }));
        expect(await put('new', 10 * KIB)).toBe('QUOTA_EXCEEDED');
        expect(await put('key-1', 30 * KIB)).toBe('QUOTA_EXCEEDED');
        expect(await put('key-1', 10 * KIB)).toBe('no error');
        expect(await put('new', 10 * KIB, 'default')).toBe('no error');
        // Otherwise the next region writes concurrently, and both values stay.
        await cluster.time.sleep(1_000);
      }
      for (const key of ['key-1', 'key-2'])
        await cluster.node('ap-1').service.keyValues.delete('small', key, undefined, optionsOf());
      await cluster.time.sleep(mode === 'strong' ? CHOSEN_VALUE_DELAY_MS_MAX + 2_000 : 2_000);
      expect(await codeOf(cluster.put('us-1', 'new', text(10 * KIB), { in: 'small' }))).toBe('no error');
    }));

  it('rejects changes in place only if they make values larger', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, { mode });
      const edit = (key: string, change: Edit) =>
        codeOf(cluster.node('eu-1').service.keyValues.edit('small', key, change, optionsOf()));
      const merge = (bytes: number): Edit => ({
        kind: 'merge',
        patch: Buffer.from(JSON.stringify({ a: text(bytes) })),
      });
      await cluster.put('us-1', 'cart', JSON.stringify({ a: text(KIB), b: text(5 * KIB) }), { in: 'small' });
      await edit('visits', { kind: 'increment', by: 1 });
      await fill(cluster, 'us-1');
      await cluster.time.sleep(2_000);
      expect(await edit('cart', merge(5 * KIB))).toBe('QUOTA_EXCEEDED');
      expect(await edit('cart', merge(KIB - 1))).toBe('no error');
      expect(await edit('cart', { kind: 'touch', ttlMs: 60_000 })).toBe('no error');
      expect(await edit('visits', { kind: 'increment', by: 1 })).toBe('no error');
    }));

  it('is known to nodes without a replica', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, { mode, placement: { eu: 1 } });
      await fill(cluster, 'eu-1');
      await cluster.time.sleep(1_000);
      expect(await codeOf(cluster.put('us-1', 'new', text(10 * KIB), { in: 'small' }))).toBe('QUOTA_EXCEEDED');
      expect(await codeOf(cluster.put('us-1', 'key-1', text(10 * KIB), { in: 'small' }))).toBe('no error');
    }));
});

describe('the quota of a namespace', () => {
  it('counts each key once, however many stores and replicas there are', () =>
    onCluster({ us: 3, eu: 1 }, async (cluster) => {
      await create(cluster, { placement: { us: 2, eu: 1 } });
      for (let at = 0; at < 8; at++) await cluster.put('us-1', `key-${at}`, text(10 * KIB), { in: 'small' });
      await cluster.settle();
      for (const node of ['us-1', 'us-2', 'us-3', 'eu-1']) {
        const [usage] = cluster.node(node).metrics().quotas;
        expect(usage?.bytes).toBeGreaterThan(80 * KIB);
        expect(usage?.bytes).toBeLessThan(85 * KIB);
        expect((await cluster.node(node).service.status.health()).nearQuota).toEqual([usage]);
      }
    }));

  it('never stops replication', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, {});
      cluster.split('us-1', 'eu-1');
      cluster.split('ap-1', 'eu-1');
      await cluster.time.sleep(5_000);
      for (const node of ['us-1', 'eu-1'])
        for (let at = 0; at < 8; at++) await cluster.put(node, `${node}-${at}`, text(10 * KIB), { in: 'small' });
      cluster.heal();
      await cluster.settle();
      for (const node of NODES) {
        expect(await cluster.get(node, 'us-1-7', { in: 'small' })).toHaveLength(1);
        expect(await cluster.get(node, 'eu-1-7', { in: 'small' })).toHaveLength(1);
        expect(await codeOf(cluster.put(node, 'new', 'x', { in: 'small' }))).toBe('QUOTA_EXCEEDED');
      }
    }));

  it('is still known after restarts, and can be raised and taken away', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, {});
      await fill(cluster, 'us-1');
      for (const node of NODES) cluster.crash(node);
      for (const node of NODES) await cluster.start(node);
      await cluster.settle();
      const put = () => codeOf(cluster.put('ap-1', 'new', text(10 * KIB), { in: 'small' }));
      expect(await put()).toBe('QUOTA_EXCEEDED');
      await create(cluster, { quotaBytes: 200 * KIB });
      expect(await put()).toBe('no error');
      await create(cluster, { quotaBytes: 1 });
      expect(await codeOf(cluster.put('us-1', 'other', '', { in: 'small' }))).toBe('QUOTA_EXCEEDED');
      await create(cluster, { quotaBytes: null });
      expect(await codeOf(cluster.put('us-1', 'other', '', { in: 'small' }))).toBe('no error');
      expect(await codeOf(create(cluster, { quotaBytes: 0 }))).toBe('INVALID_NAMESPACE');
    }));

  it('survives a drop and a restore', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, {});
      await cluster.node('us-1').service.drops.drop('small', optionsOf());
      await cluster.node('eu-1').service.drops.restore('small', undefined, optionsOf());
      expect((await cluster.node('ap-1').service.namespaces.find('small', optionsOf())).quotaBytes).toBe(100 * KIB);
    }));

  it('returns the result of a repeated request that was applied before the namespace was full', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, { mode: 'strong' });
      const once = { in: 'small', conditions: { idempotencyKey: 'once' } };
      await cluster.put('us-1', 'first', text(20 * KIB), once);
      await cluster.node('us-1').service.keyValues.delete('small', 'first', undefined, optionsOf());
      await fill(cluster, 'us-1');
      expect(await codeOf(cluster.put('us-1', 'first', text(20 * KIB), once))).toBe('no error');
      const other = { in: 'small', conditions: { idempotencyKey: 'other' } };
      expect(await codeOf(cluster.put('us-1', 'first', text(20 * KIB), other))).toBe('QUOTA_EXCEEDED');
      expect(await cluster.get('us-1', 'first', { in: 'small' })).toEqual([]);
    }));

  it('stops imports that need more room, but none that only repeats or deletes', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await create(cluster, {});
      await fill(cluster, 'us-1');
      await cluster.put('us-1', 'large', text(30 * KIB));
      await cluster.node('us-1').service.keyValues.delete('small', 'key-0', undefined, optionsOf());
      await cluster.settle();
      const changes = (await cluster.node('us-1').service.changeFeed.after(0, 100, undefined)).changes.map(
        ({ record }) => record,
      );
      const same = changes.filter(({ namespace }) => namespace === 'small');
      expect(same.length).toBe(9);
      expect(await codeOf(cluster.node('us-1').service.recordImport.importRecords(same, optionsOf()))).toBe('no error');
      const larger = changes.filter(({ key }) => key === 'large').map((record) => ({ ...record, namespace: 'small' }));
      expect(await codeOf(cluster.node('us-1').service.recordImport.importRecords(larger, optionsOf()))).toBe(
        'QUOTA_EXCEEDED',
      );
    }));
});

it('a write with two faults is rejected for its session before the quota, and for its expiry before its context', () =>
  onCluster({ us: 1 }, async (cluster) => {
    await create(cluster, {});
    expect(await codeOf(cluster.put('us-1', 'key', text(200 * KIB), { in: 'small', session: 'forged' }))).toBe(
      'INVALID_SESSION',
    );
    const { keyValues } = cluster.node('us-1').service;
    const expired = { body: new Uint8Array(1), contentType: 'text/plain', expiresAtMs: 1 };
    expect(await codeOf(keyValues.put('default', 'key', expired, 'forged', optionsOf()))).toBe('INVALID_BODY');
  }));
