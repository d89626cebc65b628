import type { Edit } from '@meridian/core/record/edits/edit';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import type { RequestOptions } from '../service/request.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
const DAY_MS = 86_400_000;

const edit = (cluster: TestCluster, node: string, change: Edit, more: Partial<RequestOptions> & { in?: string } = {}) =>
  cluster.node(node).service.keyValues.edit(more.in ?? 'default', 'key', change, optionsOf(more));
const add = async (cluster: TestCluster, node: string, by = 1, more: Partial<RequestOptions> & { in?: string } = {}) =>
  (await edit(cluster, node, { kind: 'increment', by }, more)).counter;
const everywhere = (cluster: TestCluster, name = 'default') =>
  Promise.all(NODES.map((node) => cluster.get(node, 'key', { in: name })));

describe('a counter in an eventual namespace', () => {
  it('counts in regions that are cut off, and adds up', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const node of NODES) for (const other of NODES) if (node < other) cluster.split(node, other);
      await cluster.time.sleep(2_000);
      expect([await add(cluster, 'us-1'), await add(cluster, 'us-1', 4), await add(cluster, 'us-1', -2)]).toEqual([
        ...['1', '5', '3'],
      ]);
      expect([await add(cluster, 'eu-1', 10), await add(cluster, 'ap-1', 100)]).toEqual(['10', '100']);
      cluster.heal();
      await cluster.settle();
      expect(await everywhere(cluster)).toEqual([['113'], ['113'], ['113']]);
    }));

  it('goes on from a number that was written, and keeps what was counted while another region wrote it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', '40');
      await cluster.settle();
      expect(await add(cluster, 'eu-1', 2)).toBe('42');
      await cluster.settle();
      const { head, values } = await cluster.node('us-1').service.keyValues.get('default', 'key', optionsOf());
      expect(values).toHaveLength(1);
      await add(cluster, 'eu-1', 5);
      await cluster.settle();
      await cluster.put('us-1', 'key', '0', { context: head.context });
      await cluster.settle();
      expect(await everywhere(cluster)).toEqual([['5'], ['5'], ['5']]);
      await cluster.put('ap-1', 'key', '7');
      await cluster.settle();
      expect(await everywhere(cluster)).toEqual([['7'], ['7'], ['7']]);
    }));

  it('is gone once it is deleted, leaves the disks, and begins again', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const node of NODES) await add(cluster, node);
      await cluster.settle();
      await cluster.node('eu-1').service.keyValues.delete('default', 'key', undefined, optionsOf());
      await cluster.settle();
      expect(await everywhere(cluster)).toEqual([[], [], []]);
      await cluster.time.sleep(10 * 60_000);
      for (const node of NODES) expect(cluster.disk(node).durableRecord('default.0\0key' as never)).toBeUndefined();
      expect(await add(cluster, 'ap-1', 3)).toBe('3');
      await cluster.settle();
      expect(await everywhere(cluster)).toEqual([['3'], ['3'], ['3']]);
    }),
  );

  it('has the TTL that it was given last, also in the results', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const first = await edit(cluster, 'us-1', { kind: 'increment', by: 1, ttlMs: 60_000 });
      expect(first.expiresAtMs).toBe(first.timeMs + 60_000);
      await edit(cluster, 'us-1', { kind: 'touch', ttlMs: null });
      expect(await edit(cluster, 'us-1', { kind: 'increment', by: 1 })).toMatchObject({
        counter: '2',
        expiresAtMs: null,
      });
    }));

  it('is left to another replica by a store that lacks data', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await add(cluster, 'us-1', 5);
      await cluster.settle();
      cluster.wipe('us-1');
      // The new disk gets nothing from the others.
      cluster.passes = (_from, to, message) => to !== 'us-1' || message.kind !== 'replicationBatch';
      await cluster.start('us-1');
      await cluster.time.sleep(2_000);
      const told = await edit(cluster, 'us-1', { kind: 'increment', by: 1 }, { timeoutMs: 5_000 });
      expect(told).toMatchObject({ counter: '6', existed: true });
      expect(told.head.receipt.node).not.toBe('us-1');
      expect(await edit(cluster, 'us-1', { kind: 'touch', ttlMs: DAY_MS }, { timeoutMs: 5_000 })).toMatchObject({
        existed: true,
      });
    }));

  it('keeps the total of a lost disk', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await add(cluster, 'us-1', 5);
      await cluster.settle();
      cluster.wipe('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(await add(cluster, 'us-1')).toBe('6');
      await cluster.settle();
      expect(await everywhere(cluster)).toEqual([['6'], ['6'], ['6']]);
    }));

  it('is made by a node without a replica through one that has it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { eu: 1 } }, optionsOf());
      await cluster.settle();
      const first = await edit(cluster, 'us-1', { kind: 'increment', by: 2 }, { in: 'near' });
      expect(first).toMatchObject({ counter: '2', region: 'eu', existed: false });
      await add(cluster, 'ap-1', 3, { in: 'near' });
      const { keyValues } = cluster.node('us-1').service;
      const value = { body: Buffer.from('1'), contentType: 'text/plain' };
      await keyValues.put('near', 'key', value, first.head.context, optionsOf());
      expect(await cluster.get('ap-1', 'key', { in: 'near' })).toEqual(['4']);
    }));

  it('is rejected for other values, and for bounds that no region could keep', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'text');
      expect(await codeOf(add(cluster, 'us-1'))).toBe('WRONG_TYPE');
      const bounded = edit(cluster, 'us-1', { kind: 'increment', by: -1, min: 0 });
      expect(await codeOf(bounded)).toBe('CONDITION_NEEDS_STRONG_NAMESPACE');
      expect(await cluster.get('us-1', 'key')).toEqual(['text']);
    }));

  it('lives as long as it was asked for when it began', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await edit(cluster, 'us-1', { kind: 'increment', by: 1, ttlMs: 60_000 });
      await cluster.settle();
      const later = await edit(cluster, 'eu-1', { kind: 'increment', by: 1, ttlMs: DAY_MS });
      expect(later.counter).toBe('2');
      await cluster.time.sleep(60_000);
      expect(await everywhere(cluster)).toEqual([[], [], []]);
      expect(await add(cluster, 'us-1')).toBe('1');
      await cluster.settle();
      expect(await everywhere(cluster)).toEqual([['1'], ['1'], ['1']]);
    }),
  );
});

describe.each(['siblings', 'lww'] as const)('a new TTL in a namespace with %s', (conflict) => {
  const name = 'sessions';
  const onSessions = (play: (cluster: TestCluster) => Promise<void>) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put(name, { conflict, defaultTtlSeconds: 60 }, optionsOf());
      await cluster.settle();
      await play(cluster);
    });

  it('keeps the value, again and again', { tags: 'ci' }, () =>
    onSessions(async (cluster) => {
      await cluster.put('us-1', 'key', 'cart', { in: name });
      await cluster.settle();
      for (const node of [...NODES, ...NODES]) {
        await cluster.time.sleep(40_000);
        expect(await codeOf(edit(cluster, node, { kind: 'touch', ttlMs: 60_000 }, { in: name }))).toBe('no error');
        await cluster.settle();
      }
      expect(await everywhere(cluster, name)).toEqual([['cart'], ['cart'], ['cart']]);
      await cluster.time.sleep(60_000);
      expect(await everywhere(cluster, name)).toEqual([[], [], []]);
      expect(await codeOf(edit(cluster, 'us-1', { kind: 'touch', ttlMs: 1 }, { in: name }))).toBe('KEY_NOT_FOUND');
      await cluster.time.sleep(10 * 60_000);
      expect(cluster.disk('us-1').durableRecord('sessions.1\0key' as never)).toBeUndefined();
    }),
  );

  it('brings no old value back if another region writes a new one meanwhile', { tags: 'ci' }, () =>
    onSessions(async (cluster) => {
      await cluster.put('us-1', 'key', 'old cart', { in: name });
      await cluster.settle();
      cluster.split('us-1', 'eu-1');
      cluster.split('us-1', 'ap-1');
      await cluster.put('eu-1', 'key', 'new cart', { in: name });
      await edit(cluster, 'us-1', { kind: 'touch', ttlMs: null }, { in: name });
      cluster.heal();
      await cluster.settle();
      expect(await everywhere(cluster, name)).toEqual([['new cart'], ['new cart'], ['new cart']]);
      // The longer TTL counts for the whole key.
      await cluster.time.sleep(60_000);
      expect(await everywhere(cluster, name)).toEqual([['new cart'], ['new cart'], ['new cart']]);
    }),
  );
});

describe('merged fields', () => {
  it('leave the others as they were, digits included', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const merge = (patch: string) => edit(cluster, 'eu-1', { kind: 'merge', patch: Buffer.from(patch) });
      expect(await codeOf(merge('{"a":1}'))).toBe('KEY_NOT_FOUND');
      await cluster.put('us-1', 'key', '{"id": 12345678901234567890, "seen": 1, "old": true}');
      await cluster.settle();
      await merge('{"seen":2,"old":null}');
      await cluster.settle();
      const [[value] = []] = await everywhere(cluster);
      expect(value).toContain('12345678901234567890');
      expect(JSON.parse(value as string)).toEqual({ id: 12345678901234567000, seen: 2 });
      await cluster.put('us-1', 'key', 'text');
      await cluster.settle();
      expect(await codeOf(merge('{"a":1}'))).toBe('WRONG_TYPE');
    }));
});
