import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import { isChosenNotice } from '../strong/registers/register-messages.testing.ts';
import { inTurn, NODES, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

describe('the level strong in an eventual namespace', () => {
  const strong = { level: 'strong' } as const;

  it('later reads see a strong write everywhere, and later writes replace it', () =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      cluster.passes = (_from, _to, message) => !isChosenNotice(message);
      for (let turn = 0; turn < 6; turn++) {
        const { head } = await cluster.put(inTurn(turn), 'key', `${turn}`, strong);
        expect(head.receipt.level).toBe('strong');
        // One value: a write that had not seen the one before would make a sibling of it.
        for (const node of NODES) expect(await cluster.get(node, 'key', strong)).toEqual([`${turn}`]);
      }
    }));

  it('a read writes back a value that not all replicas have before it responds', () =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      await cluster.put('us-1', 'key', 'old', { level: 'quorum' });
      await cluster.settle();
      // The write reaches no other store: its outcome is unknown.
      cluster.passes = (from, _to, message) =>
        !(from === 'us-1' && (isChosenNotice(message) || carries(message, 'merge')));
      expect(await codeOf(cluster.put('us-1', 'key', 'new', { ...strong, timeoutMs: 300 }))).toBe('OUTCOME_UNKNOWN');
      cluster.split('eu-1', 'ap-1');
      const read = await cluster.node('eu-1').service.keyValues.get('default', 'key', optionsOf(strong));
      expect(read.head.receipt.rounds).toBe(2);
      expect(new TextDecoder().decode(read.values[0]?.body)).toBe('new');
      cluster.heal();
      cluster.crash('us-1');
      await cluster.time.sleep(5_000);
      expect(await cluster.get('ap-1', 'key', strong)).toEqual(['new']);
    }));

  it('a delete that finds no value writes back what it has read', { tags: 'ci' }, () =>
    onStrongCluster({ ...THREE_REGIONS, sa: 1, af: 1 }, {}, async (_clients, cluster) => {
      await cluster.put('us-1', 'key', 'old', strong);
      await cluster.settle();
      const inHaste = optionsOf({ ...strong, timeoutMs: 300 });
      // It reaches no other store: its outcome is unknown.
      cluster.passes = (from, _to, message) =>
        !(from === 'us-1' && (isChosenNotice(message) || carries(message, 'merge')));
      const change = cluster.node('us-1').service.keyValues.delete('default', 'key', undefined, inHaste);
      expect(await codeOf(change)).toBe('OUTCOME_UNKNOWN');
      for (const far of ['sa-1', 'af-1']) cluster.split('eu-1', far);
      const eu = cluster.node('eu-1');
      expect((await eu.service.keyValues.delete('default', 'key', undefined, optionsOf(strong))).existed).toBe(false);
      // News of it travels no further.
      cluster.passes = (_from, _to, message) => !isChosenNotice(message);
      for (const near of ['us-1', 'eu-1']) cluster.crash(near);
      await cluster.time.sleep(5_000);
      expect(await cluster.get('sa-1', 'key', strong)).toEqual([]);
    }),
  );

  it('a delete that finds no value after a concurrent local delete replicates that one first', () =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      await cluster.put('us-1', 'key', 'old', strong);
      await cluster.settle();
      // What eu-1 writes by itself stays there.
      cluster.passes = (from, _to, message) => !(from === 'eu-1' && isChosenNotice(message));
      const eu = cluster.node('eu-1');
      const told = eu.service.keyValues.delete('default', 'key', undefined, optionsOf(strong));
      // It looks at a majority, which takes a round trip.
      await cluster.time.sleep(20);
      await eu.service.keyValues.delete('default', 'key', undefined, optionsOf());
      expect((await told).existed).toBe(false);
      cluster.crash('eu-1');
      await cluster.settle();
      expect(await cluster.get('us-1', 'key', strong)).toEqual([]);
    }));

  it('rejects a creation and an increment, which two regions could both decide', () =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      const { keyValues } = cluster.node('us-1').service;
      const value = { body: new Uint8Array(1), contentType: 'text/plain' };
      const refused = [
        keyValues.create('default', 'key', value, undefined, optionsOf(strong)),
        keyValues.edit('default', 'key', { kind: 'increment', by: 1 }, optionsOf(strong)),
      ];
      expect(await Promise.all(refused.map(codeOf))).toEqual(Array(2).fill('CONDITION_NEEDS_STRONG_NAMESPACE'));
      expect(await cluster.get('us-1', 'key', strong)).toEqual([]);
    }));

  it('a read takes one round where all replicas agree, also where there is no value', () =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      await cluster.put('us-1', 'key', 'value', strong);
      await cluster.settle();
      for (const key of ['key', 'nothing']) {
        const { head } = await cluster.node('eu-1').service.keyValues.get('default', key, optionsOf(strong));
        expect(head.receipt).toMatchObject({ level: 'strong', rounds: 1 });
      }
    }));

  it('rejects conditions and idempotency keys, which need a strong namespace', () =>
    onStrongCluster(THREE_REGIONS, {}, async (_clients, cluster) => {
      for (const conditions of [{ ifMatch: '*' }, { ifNoneMatch: '*' }, { idempotencyKey: 'order-7' }])
        expect(await codeOf(cluster.put('us-1', 'key', 'value', { ...strong, conditions }))).toBe(
          'CONDITION_NEEDS_STRONG_NAMESPACE',
        );
      expect(await cluster.get('us-1', 'key')).toEqual([]);
    }));
});
