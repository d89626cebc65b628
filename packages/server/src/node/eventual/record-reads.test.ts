// @module-tag ci

import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import type { Member } from '../../../../../test/simulation/cluster/member.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';

type Process = Member['process'];

const noChangesTo =
  (node: string): TestCluster['passes'] =>
  (_from, to, message) =>
    !(to === node && message.kind === 'replicationBatch');

describe('a quorum read', () => {
  it('does not count a replica that was still being bootstrapped when it read the key', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = noChangesTo('eu-1');
      cluster.split('us-1', 'eu-1');
      await cluster.put('us-1', 'key', 'value', { level: 'quorum' });
      await cluster.time.sleep(500);
      cluster.wipe('ap-1');
      let mayFill = false;
      // Otherwise us-1 itself would send the value to eu-1.
      cluster.passes = (from, to, message) =>
        message.kind === 'replicationBatch'
          ? to === 'ap-1' && mayFill
          : !(from === 'us-1' && to === 'eu-1' && message.kind === 'response');
      cluster.heal();
      await cluster.start('ap-1');
      const { node, store } = cluster.member('ap-1').process as NonNullable<Process>;
      const get = store.get.bind(store);
      let hasLooked = false;
      store.get = async (key) => {
        const bytes = await get(key);
        hasLooked = true;
        mayFill = true;
        while (!node.metrics().isFilled) await cluster.time.sleep(10);
        return bytes;
      };
      await cluster.time.sleep(1_000);
      const told = await cluster
        .get('eu-1', 'key', { level: 'quorum', timeoutMs: 20_000 })
        .catch((error: { code?: string }) => error.code);
      expect(hasLooked).toBe(true);
      expect(node.metrics().isFilled).toBe(true);
      expect(told).toBe('QUORUM_UNAVAILABLE');
    }));

  it.each(['another node', 'its own node'] as const)(
    'by %s does not count a store whose disk may be out of date',
    (reader) =>
      onCluster(THREE_REGIONS, async (cluster) => {
        await cluster.put('us-1', 'key', 'old', { level: 'quorum' });
        await cluster.settle();
        const backup = cluster.disk('us-1').copy();
        cluster.split('us-1', 'ap-1');
        cluster.passes = noChangesTo('ap-1');
        await cluster.put('us-1', 'key', 'new', { level: 'strong' });
        await cluster.time.sleep(500);
        cluster.crash('us-1');
        cluster.member('us-1').disk = backup;
        // Only eu-1 knows that there was more, and its messages are lost at first.
        cluster.passes = (from, to, message) => from !== 'eu-1' && noChangesTo('ap-1')(from, to, message);
        cluster.heal();
        await cluster.start('us-1');
        await cluster.time.sleep(600);
        const node = reader === 'its own node' ? 'us-1' : 'ap-1';
        const read = cluster.get(node, 'key', { level: 'strong', timeoutMs: 300 });
        expect(await read.catch((error: { code?: string }) => error.code)).toBe('QUORUM_UNAVAILABLE');
        cluster.passes = noChangesTo('ap-1');
        await cluster.settle();
        expect(await cluster.get(node, 'key', { level: 'strong' })).toEqual(['new']);
      }),
  );

  it('waits until its own store knows whether it is current, if the others are too few', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'value', { level: 'quorum' });
      await cluster.settle();
      for (const node of ['us-1', 'eu-1']) cluster.crash(node);
      await cluster.start('us-1');
      await cluster.time.sleep(800);
      expect(await cluster.get('us-1', 'key', { level: 'strong' })).toEqual(['value']);
      expect(await cluster.get('ap-1', 'key', { level: 'strong' })).toEqual(['value']);
    }));

  it('repairs replicas that replied with less, once', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      let merges = 0;
      const stale = noChangesTo('eu-1');
      cluster.passes = (from, to, message) => {
        if (carries(message, 'merge') && to === 'eu-1') merges += 1;
        return stale(from, to, message);
      };
      await cluster.put('us-1', 'other', 'value');
      expect(await cluster.get('us-1', 'other', { level: 'quorum' })).toEqual(['value']);
      await cluster.time.sleep(3_000);
      expect(merges).toBe(1);
      expect(await cluster.get('eu-1', 'other')).toEqual(['value']);
    }));

  it('returns what one replica of a majority has, and counts the replies', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = noChangesTo('ap-1');
      await cluster.put('us-1', 'key', 'value');
      cluster.crash('eu-1');
      await cluster.settle();
      const { head, values } = await cluster
        .node('ap-1')
        .service.keyValues.get('default', 'key', optionsOf({ level: 'quorum' }));
      expect(values).toHaveLength(1);
      expect([head.receipt.replicasAsked, head.receipt.replicasAnswered]).toEqual([2, 2]);
      cluster.crash('us-1');
      await cluster.settle();
      expect(await codeOf(cluster.get('ap-1', 'key', { level: 'quorum' }))).toBe('QUORUM_UNAVAILABLE');
    }));

  it('fails if too few replicas reply, and ignores late replies', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = (_from, to, message) => !(to === 'us-1' && message.kind === 'response');
      expect(await codeOf(cluster.get('us-1', 'key', { level: 'quorum', timeoutMs: 300 }))).toBe('QUORUM_UNAVAILABLE');
      cluster.passes = () => true;
      await cluster.settle();
      expect(await cluster.get('us-1', 'key', { level: 'quorum' })).toEqual([]);
      await cluster.settle();
      expect(cluster.node('us-1').metrics().callsPending).toBe(0);
    }));
});

describe('an eventual read without a local replica', () => {
  it('is sent to the next replica well before its timeout if the first does not reply', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('ap-1').service.namespaces.put('west', { placement: { us: 1, eu: 1 } }, optionsOf());
      await cluster.put('us-1', 'key', 'value', { in: 'west' });
      await cluster.settle();
      let asked = '';
      cluster.passes = (from, to, message) => {
        if (from !== 'ap-1' || !carries(message, 'read')) return true;
        asked ||= to;
        return to !== asked;
      };
      const startedAtMs = cluster.time.nowMs;
      expect(await cluster.get('ap-1', 'key', { in: 'west' })).toEqual(['value']);
      expect(cluster.time.nowMs - startedAtMs).toBeLessThan(600);
    }));

  it('stores nothing on a disk that does not hold the key', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('ap-1').service.namespaces.put('west', { placement: { us: 1, eu: 1 } }, optionsOf());
      await cluster.put('ap-1', 'key', 'value', { in: 'west', level: 'quorum' });
      for (const level of ['eventual', 'session', 'quorum'] as const)
        expect(await cluster.get('ap-1', 'key', { in: 'west', level })).toEqual(['value']);
      await cluster.settle();
      expect([...cluster.member('ap-1').disk.durableKeys()].filter((key) => key.startsWith('west'))).toEqual([]);
    }));
});

describe('a session', () => {
  it('reads its own writes in another region, which waits or asks others if it lags behind', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = noChangesTo('ap-1');
      const { head } = await cluster.put('us-1', 'key', 'value', { level: 'session' });
      expect(await cluster.get('ap-1', 'key')).toEqual([]);
      const options = { level: 'session', session: head.session } as const;
      expect(await cluster.get('ap-1', 'key', options)).toEqual(['value']);
      cluster.crash('us-1');
      cluster.crash('eu-1');
      await cluster.settle();
      expect(await codeOf(cluster.get('ap-1', 'key', options))).toBe('SESSION_NOT_COVERED');
    }));

  it('sees everything that the writer of a value had seen', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      // ap receives messages from eu, and not from us.
      cluster.passes = (from, to, message) =>
        !(from === 'us-1' && to === 'ap-1' && message.kind === 'replicationBatch');
      const first = await cluster.put('us-1', 'cause', '1', { level: 'session' });
      const second = await cluster.put('eu-1', 'effect', '2', { level: 'session', session: first.head.session });
      await cluster.time.sleep(300);
      expect(second.existed).toBe(false);
      const read = await cluster
        .node('ap-1')
        .service.keyValues.get('default', 'effect', optionsOf({ level: 'session' }));
      expect(read.values).toHaveLength(1);
      expect(await cluster.get('ap-1', 'cause')).toEqual([]);
      expect(await cluster.get('ap-1', 'cause', { level: 'session', session: read.head.session })).toEqual(['1']);
    }));

  it('can continue from several tokens together', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.passes = noChangesTo('ap-1');
      const one = await cluster.put('us-1', 'one', '1', { level: 'session' });
      const other = await cluster.put('eu-1', 'other', '2', { level: 'session' });
      const session = `${one.head.session}, ${other.head.session}`;
      for (const key of ['one', 'other'])
        expect(await cluster.get('ap-1', key, { level: 'session', session })).toHaveLength(1);
      const { head } = await cluster.put('us-1', 'next', '3', { level: 'session', session });
      for (const key of ['one', 'other', 'next'])
        expect(await cluster.get('ap-1', key, { level: 'session', session: head.session })).toHaveLength(1);
      const forged = `${one.head.session},${other.head.session}A`;
      expect(await codeOf(cluster.get('us-1', 'one', { session: forged }))).toBe('INVALID_SESSION');
    }));

  it('rejects tokens and contexts that were forged, truncated or issued for another key', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { head } = await cluster.put('us-1', 'key', 'value', { level: 'session' });
      for (const session of ['x', head.session.slice(0, -1), `${head.session}A`, head.context])
        expect(await codeOf(cluster.get('us-1', 'key', { level: 'session', session }))).toBe('INVALID_SESSION');
      for (const context of ['x', head.context.slice(1), head.session])
        expect(await codeOf(cluster.put('us-1', 'key', 'new', { context }))).toBe('INVALID_CONTEXT');
      expect(await codeOf(cluster.put('us-1', 'other', 'new', { context: head.context }))).toBe('INVALID_CONTEXT');
      expect(await codeOf(cluster.put('eu-1', 'key', 'new', { context: head.context }))).toBe('no error');
    }));
});
