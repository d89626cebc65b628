import { describe, expect, it } from 'vitest';
import { codeOf, THREE_REGIONS } from '../cluster.testing.ts';
import { isAccept, isPrepare, isReadResult } from '../strong/registers/register-messages.testing.ts';
import { inTurn, NODES, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';

describe('without a majority of a strong namespace', () => {
  it('a change that fails has written nothing', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('eu-1', 'key', 'one');
      // Nobody knows yet that us-1 is alone: what it asks first is a promise.
      cluster.passes = (from, to) => from !== 'us-1' && to !== 'us-1';
      expect(await codeOf(clients.put('us-1', 'key', 'two', undefined, { timeoutMs: 300 }))).toBe('QUORUM_UNAVAILABLE');
      expect(await codeOf(clients.get('us-1', 'key', { timeoutMs: 300 }))).toBe('QUORUM_UNAVAILABLE');
      await cluster.settle();
      // By now it knows, and says so at once.
      const startedAtMs = cluster.time.nowMs;
      expect(await codeOf(clients.put('us-1', 'key', 'two'))).toBe('QUORUM_UNAVAILABLE');
      expect(cluster.time.nowMs).toBe(startedAtMs);
      expect(await clients.get('ap-1', 'key')).toBe('one');
      cluster.passes = () => true;
      await cluster.settle();
      for (const node of NODES) expect(await clients.get(node, 'key')).toBe('one');
      await cluster.settle();
      for (const node of NODES) expect(await clients.relaxed(node, 'key')).toBe('one');
    }));

  it('a change that was proposed has an unknown outcome, whether it was accepted or not', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      // The next change of us-1 needs no promise: it proposes at once.
      await clients.put('us-1', 'key', 'one');
      cluster.passes = (from) => from !== 'us-1';
      expect(await codeOf(clients.put('us-1', 'key', 'two', undefined, { timeoutMs: 300 }))).toBe('OUTCOME_UNKNOWN');
      cluster.passes = (_from, to) => to !== 'us-1';
      expect(await codeOf(clients.put('us-1', 'key', 'three', undefined, { timeoutMs: 300 }))).toBe(
        'QUORUM_UNAVAILABLE',
      );
      cluster.passes = () => true;
      await cluster.settle();
      const chosen = await clients.get('eu-1', 'key');
      expect(['one', 'two']).toContain(chosen);
      await cluster.settle();
      for (const node of NODES) expect(await clients.relaxed(node, 'key')).toBe(chosen);
    }));

  it('the error has the required and reached replicas and the missing regions', () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      cluster.crash('eu-1');
      cluster.crash('ap-1');
      await cluster.time.sleep(5_000);
      for (const work of [clients.put('us-1', 'key', 'x'), clients.get('us-1', 'key')]) {
        const error: unknown = await work.catch((thrown: unknown) => thrown);
        expect(error).toMatchObject({
          code: 'QUORUM_UNAVAILABLE',
          figures: { required: 2, reached: 1, missingRegions: ['eu', 'ap'] },
        });
      }
    }));

  it.each([
    ['one round', THREE_REGIONS, 'no error'],
    ['two rounds', { ...THREE_REGIONS, sa: 1 }, 'QUORUM_UNAVAILABLE'],
  ] as const)('the result of a change in %s is true under any pattern of lost messages', (_rounds, regions, other) =>
    onStrongCluster(regions, {}, async (clients, cluster) => {
      const outcomes = new Set<string>();
      for (let pattern = 0; pattern < 24; pattern++) {
        const key = `key-${pattern}`;
        const node = inTurn(pattern);
        if (pattern % 2 === 0) await clients.put(node, key, 'before');
        let at = 0;
        // Of what goes from and to the proposer, messages are lost in many ways.
        cluster.passes = (from, to, message) =>
          (from !== node && to !== node) || !(isPrepare(message) || isAccept(message) || isReadResult(message))
            ? true
            : ((pattern * 2_654_435_761) >>> (at++ % 29)) % 3 === 0;
        const code = await codeOf(clients.put(node, key, 'after', undefined, { timeoutMs: 250 }));
        outcomes.add(code);
        cluster.passes = () => true;
        const found = await clients.get(inTurn(pattern + 1), key);
        if (code === 'no error') expect(found, `pattern ${pattern}`).toBe('after');
        if (code === 'QUORUM_UNAVAILABLE') expect(found, `pattern ${pattern}`).not.toBe('after');
      }
      expect(outcomes).toContain(other);
      expect(outcomes).toContain('OUTCOME_UNKNOWN');
    }),
  );
});
