import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import { WRITES_PENDING_MAX } from '../runtime/limits.ts';

describe('an eventual write', () => {
  it('is on a majority of the replicas of its region before it is acknowledged, or on a distant one in their place', () =>
    onCluster({ us: 2, eu: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('both', { placement: { us: 2, eu: 1 } }, optionsOf());
      await cluster.settle();
      const response = await cluster.put('us-1', 'key', 'value', { in: 'both' });
      const name = 'both.1\0key' as never;
      expect(cluster.member('us-1').disk.durableRecord(name)).toBeDefined();
      expect(cluster.member('us-2').disk.durableRecord(name)).toBeDefined();
      expect([response.head.receipt.replicasAsked, response.head.receipt.replicasAnswered]).toEqual([2, 2]);
      cluster.crash('us-2');
      await cluster.settle();
      await cluster.put('us-1', 'key', 'next', { in: 'both' });
      cluster.crash('eu-1');
      expect(cluster.member('eu-1').disk.durableRecord(name)).toEqual(cluster.member('us-1').disk.durableRecord(name));
      await cluster.settle();
      expect(await codeOf(cluster.put('us-1', 'key', 'last', { in: 'both' }))).toBe('QUORUM_UNAVAILABLE');
      expect(await cluster.get('us-1', 'key', { in: 'both' })).toEqual(['next']);
    }));

  it('has an unknown outcome if a slow disk does not confirm it in time', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.member('us-1').disk.slowness = 2_000;
      expect(await codeOf(cluster.put('us-1', 'key', 'value', { timeoutMs: 100 }))).toBe('OUTCOME_UNKNOWN');
      cluster.member('us-1').disk.slowness = 1;
      await cluster.settle();
      expect(await cluster.get('eu-1', 'key')).toEqual(['value']);
    }));

  it('is rejected while too many others wait for the disk', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.member('us-1').disk.slowness = 2_000;
      await cluster.time.sleep(1);
      const waiting = Array.from({ length: WRITES_PENDING_MAX }, () =>
        codeOf(cluster.put('us-1', 'key', '', { timeoutMs: 60_000 })),
      );
      await cluster.time.sleep(1);
      expect(await codeOf(cluster.put('us-1', 'key', 'one too many'))).toBe('RATE_LIMITED');
      cluster.member('us-1').disk.slowness = 1;
      expect(new Set(await Promise.all(waiting))).toEqual(new Set(['no error']));
      expect(await codeOf(cluster.put('us-1', 'key', 'again'))).toBe('no error');
    }),
  );

  it('fails while the disk is full, and writes nothing', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.disk('us-1').isFull = true;
      expect(await codeOf(cluster.put('us-1', 'key', 'value'))).toBe('STORE_FULL');
      expect(await cluster.get('us-1', 'key')).toEqual([]);
      cluster.disk('us-1').isFull = false;
      expect(await codeOf(cluster.put('us-1', 'key', 'value'))).toBe('no error');
    }));
});

describe('the context in the result of a write', () => {
  it('does not include concurrent values, so the next write keeps them', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { head } = await cluster.node('us-1').service.keyValues.get('default', 'key', optionsOf());
      await cluster.put('us-1', 'key', 'of another');
      const first = await cluster.put('us-1', 'key', 'first', { rejectsOverlap: false, context: head.context });
      const second = await cluster.put('us-1', 'key', 'second', { context: first.head.context });
      expect((await cluster.get('us-1', 'key')).toSorted()).toEqual(['of another', 'second']);
      await cluster.settle();
      await cluster.put('eu-1', 'key', 'third', { context: second.head.context });
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1'])
        expect((await cluster.get(node, 'key')).toSorted()).toEqual(['of another', 'third']);
    }));

  it('makes the next node fetch the write before it replaces it, or keep it as a sibling if it cannot', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { head } = await cluster.node('us-1').service.keyValues.get('default', 'key', optionsOf());
      await cluster.put('us-1', 'key', 'of another');
      await cluster.settle();
      const first = await cluster.put('us-1', 'key', 'first', { rejectsOverlap: false, context: head.context });
      await cluster.put('eu-1', 'key', 'second', { context: first.head.context });
      await cluster.settle();
      expect((await cluster.get('ap-1', 'key')).toSorted()).toEqual(['of another', 'second']);
      cluster.split('us-1', 'eu-1');
      cluster.split('us-1', 'ap-1');
      const alone = await cluster.put('us-1', 'key', 'alone', { rejectsOverlap: false, context: first.head.context });
      await cluster.put('eu-1', 'key', 'beside', {
        rejectsOverlap: false,
        context: alone.head.context,
        timeoutMs: 2_000,
      });
      const { node } = cluster.node('eu-1').service;
      const deleting = cluster
        .node(node)
        .service.keyValues.delete('default', 'key', alone.head.context, optionsOf({ timeoutMs: 500 }));
      expect(await codeOf(deleting)).not.toBe('no error');
      cluster.heal();
      await cluster.settle();
      expect((await cluster.get('ap-1', 'key')).toSorted()).toEqual(['alone', 'beside', 'of another', 'second']);
    }));
});

describe('a last-writer-wins write in a region that lacks what its context has seen', () => {
  it('succeeds and keeps hidden values in the ledger, while a delete is rejected', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const of = { in: 'last' };
      await cluster.node('us-1').service.namespaces.put('last', { conflict: 'lww' }, optionsOf());
      await cluster.settle();
      cluster.split('us-1', 'eu-1');
      cluster.split('eu-1', 'ap-1');
      await cluster.put('us-1', 'key', 'hidden', of);
      await cluster.time.sleep(500);
      await cluster.put('eu-1', 'key', 'seen', of);
      cluster.heal();
      // It has got the one that is hidden elsewhere.
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      await cluster.settle();
      expect(await cluster.get('ap-1', 'key', of)).toEqual(['hidden']);
      const { context } = (await cluster.node('us-1').service.keyValues.get('last', 'key', optionsOf())).head;
      const removed = cluster.node('ap-1').service.keyValues.delete('last', 'key', context, optionsOf());
      expect(await codeOf(removed)).toBe('SESSION_NOT_COVERED');
      const askedAtMs = cluster.time.nowMs;
      const { head } = await cluster.put('ap-1', 'key', 'later', { ...of, context });
      // Only the first waits: its result describes what is here.
      for (const value of ['later still', 'last'])
        await cluster.put('ap-1', 'key', value, { ...of, rejectsOverlap: false, context: head.context });
      expect(cluster.time.nowMs - askedAtMs).toBeLessThan(1_100);
      cluster.heal();
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1']) expect(await cluster.get(node, 'key', of)).toEqual(['last']);
      const { items } = await cluster.node('eu-1').service.ledger.list('last', 'key', optionsOf());
      expect(items.map(({ value }) => new TextDecoder().decode(value.body))).toContain('hidden');
    }));
});

describe('a quorum write', () => {
  it('needs no disk of this region if the others are a majority', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.disk('us-1').isFull = true;
      for (const key of ['first', 'second']) await cluster.put('us-1', key, 'one', { level: 'quorum' });
      expect(await cluster.get('us-1', 'first', { level: 'quorum' })).toEqual(['one']);
      expect(await codeOf(cluster.put('us-1', 'first', 'two'))).toBe('STORE_FULL');
      cluster.crash('eu-1');
      await cluster.settle();
      expect(await codeOf(cluster.put('us-1', 'first', 'two', { level: 'quorum' }))).toBe('STORE_FULL');
    }));

  it('has an unknown outcome if only the local disk has confirmed it in time', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = (_from, _to, message) => !carries(message, 'merge');
      const put = cluster.put('us-1', 'key', 'value', { level: 'quorum', timeoutMs: 300 });
      expect(await codeOf(put)).toBe('OUTCOME_UNKNOWN');
      expect(await cluster.get('us-1', 'key')).toEqual(['value']);
    }));

  it('reads from a majority first if it creates or deletes', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('us-1', 'ap-1');
      cluster.split('eu-1', 'ap-1');
      await cluster.put('us-1', 'key', 'value', { level: 'quorum' });
      cluster.heal();
      cluster.passes = (_from, _to, { kind }) => !['hello', 'follow', 'replicationBatch', 'applied'].includes(kind);
      const { node } = cluster.node('ap-1').service;
      const body = { body: new Uint8Array(1), contentType: 'text/plain' };
      await cluster.settle();
      const create = cluster
        .node(node)
        .service.keyValues.create('default', 'key', body, undefined, optionsOf({ level: 'quorum' }));
      expect(await codeOf(create)).toBe('KEY_EXISTS');
      const deleted = await cluster
        .node(node)
        .service.keyValues.delete('default', 'key', undefined, optionsOf({ level: 'quorum' }));
      expect(deleted.existed).toBe(true);
    }));
});
