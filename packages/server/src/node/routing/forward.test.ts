import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { isReadResult } from '../strong/registers/register-messages.testing.ts';
import { EXACT, matching, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

/** Records to which node each write is forwarded. */
function recordForwarded(cluster: TestCluster, passes: TestCluster['passes'] = () => true): string[] {
  const sentTo: string[] = [];
  cluster.passes = (from, to, message) => {
    if (carries(message, 'write')) sentTo.push(to);
    return passes(from, to, message);
  };
  return sentTo;
}

const WEST = { placement: { us: 1, eu: 1 } };

describe('an eventual write without a local replica', () => {
  it('is not tried again once it was sent: its outcome is unknown', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('ap-1').service.namespaces.put('west', WEST, optionsOf());
      await cluster.settle();
      const sentTo = recordForwarded(cluster, (_from, to, message) => !(to === 'ap-1' && message.kind === 'response'));
      expect(await codeOf(cluster.put('ap-1', 'key', 'value', { in: 'west', timeoutMs: 500 }))).toBe('OUTCOME_UNKNOWN');
      expect(sentTo).toHaveLength(1);
      await cluster.settle();
      expect(await cluster.get('us-1', 'key', { in: 'west' })).toEqual(['value']);
    }));

  it('goes to the next replica when the nearest is down', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('ap-1').service.namespaces.put('west', WEST, optionsOf());
      await cluster.settle();
      cluster.crash('us-1');
      await cluster.settle();
      const sentTo = recordForwarded(cluster);
      const response = await cluster.put('ap-1', 'key', 'value', { in: 'west' });
      expect([response.region, sentTo]).toEqual(['eu', ['eu-1']]);
      cluster.crash('eu-1');
      await cluster.settle();
      expect(await codeOf(cluster.put('ap-1', 'key', 'value', { in: 'west' }))).toBe('REPLICA_UNAVAILABLE');
    }));

  it('goes to the next replica when the nearest has no majority', () =>
    onCluster({ us: 1, eu: 1, ap: 1, sa: 1 }, async (cluster) => {
      await cluster.node('sa-1').service.namespaces.put('three', { placement: { us: 1, eu: 1, ap: 1 } }, optionsOf());
      await cluster.settle();
      cluster.split('us-1', 'eu-1');
      cluster.split('us-1', 'ap-1');
      await cluster.settle();
      const sentTo = recordForwarded(cluster);
      const { region } = await cluster.put('sa-1', 'key', 'value', { in: 'three', level: 'quorum' });
      expect([region, sentTo]).toEqual(['eu', ['us-1', 'eu-1']]);
    }));
});

describe('a strong request without a local replica', () => {
  const FOUR = { us: 1, eu: 1, ap: 1, sa: 1 };
  const PLACEMENT = { placement: { us: 1, eu: 1, ap: 1 } };

  it('forwards every kind of request, and stores nothing', () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      const first = await clients.create('sa-1', 'key', 'one', { idempotencyKey: 'order-7' });
      expect((await clients.create('sa-1', 'key', 'one', { idempotencyKey: 'order-7' })).head.etag).toBe(
        first.head.etag,
      );
      expect(await codeOf(clients.create('sa-1', 'key', 'two'))).toBe('KEY_EXISTS');
      expect(await clients.get('sa-1', 'key')).toBe('one');
      const second = await clients.put('sa-1', 'key', 'two', matching(first));
      expect(await codeOf(clients.put('sa-1', 'key', 'no', matching(first)))).toBe('CONDITION_FAILED');
      expect(await clients.get('eu-1', 'key')).toBe('two');
      const { receipt } = (await clients.read('sa-1', 'key')).head;
      expect(receipt).toMatchObject({ level: 'strong', rounds: 2, replicasAsked: 3 });
      expect(receipt.hops[0]?.region).toBe('us');
      expect(await codeOf(clients.put('sa-1', 'key', 'no', undefined, { context: first.head.context }))).toBe(
        'CONDITION_FAILED',
      );
      await clients.put('sa-1', 'key', 'three', undefined, { context: second.head.context });
      expect((await clients.delete('sa-1', 'key', { ifMatch: '*' })).existed).toBe(true);
      expect((await clients.delete('sa-1', 'key')).existed).toBe(false);
      await cluster.settle();
      expect(await clients.relaxed('sa-1', 'key')).toBeUndefined();
      await clients.put('sa-1', 'key', 'four');
      await cluster.settle();
      expect(await clients.relaxed('sa-1', 'key')).toBe('four');
      const id = (await cluster.node('sa-1').service.namespaces.find(EXACT, optionsOf())).id;
      expect([...cluster.member('sa-1').disk.durableKeys()].filter((key) => key.startsWith(`${id}\0`))).toEqual([]);
    }));

  it('tries the next replica when the nearest is down, and for reads also when it does not respond', () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      await clients.put('sa-1', 'key', 'one');
      cluster.passes = (from, to, message) => !(from === 'us-1' && to === 'sa-1' && isReadResult(message));
      expect(await clients.get('sa-1', 'key')).toBe('one');
      // A change may have been taken there, and is not sent elsewhere.
      expect(await codeOf(clients.put('sa-1', 'key', 'two', undefined, { timeoutMs: 500 }))).toBe('OUTCOME_UNKNOWN');
      cluster.passes = () => true;
      cluster.crash('us-1');
      await cluster.time.sleep(5_000);
      expect((await clients.put('sa-1', 'key', 'three')).existed).toBe(true);
      expect(await clients.get('ap-1', 'key')).toBe('three');
      cluster.crash('eu-1');
      cluster.crash('ap-1');
      await cluster.time.sleep(5_000);
      expect(await codeOf(clients.put('sa-1', 'key', 'four'))).toBe('REPLICA_UNAVAILABLE');
    }));

  it('does not wait long for a replica that hangs, if it is a read', () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      await clients.put('sa-1', 'key', 'one');
      cluster.passes = (from, to, message) => !(from === 'us-1' && to === 'sa-1' && isReadResult(message));
      const { head, values } = await clients.read('sa-1', 'key', { timeoutMs: 20_000 });
      expect([head.receipt.region, values.length]).toEqual(['eu', 1]);
      expect(head.receipt.tookMs).toBeLessThan(1_500);
    }));

  it('tries the next replica when the nearest has no majority', () =>
    onStrongCluster(FOUR, PLACEMENT, async (clients, cluster) => {
      await clients.put('sa-1', 'key', 'one');
      // us-1, the nearest, receives messages only from sa-1.
      cluster.split('us-1', 'eu-1');
      cluster.split('us-1', 'ap-1');
      await cluster.settle();
      expect(await codeOf(clients.get('us-1', 'key'))).toBe('QUORUM_UNAVAILABLE');
      expect(await clients.get('sa-1', 'key')).toBe('one');
      expect((await clients.put('sa-1', 'key', 'two')).head.receipt.region).toBe('eu');
      expect(await clients.get('ap-1', 'key')).toBe('two');
      cluster.split('eu-1', 'ap-1');
      await cluster.settle();
      // No replica has one now: the error of the nearest is the result.
      for (const work of [clients.put('sa-1', 'key', 'three'), clients.get('sa-1', 'key')])
        expect(await codeOf(work)).toBe('QUORUM_UNAVAILABLE');
    }));
});
