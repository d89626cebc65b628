import type { CallKind } from '@meridian/core/protocol/calls';
import { carries } from '@meridian/core/protocol/messages.testing';
import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { placeKeysDifferently } from '../layout/other-layout.testing.ts';

const KEYS = Array.from({ length: 20 }, (_none, at) => `key-${at}`);
const WATCHED: readonly CallKind[] = ['read', 'readMany', 'merge', 'write', 'writeMany'];

/** Records the calls about keys, as "readMany to eu-1". */
function watchCalls(cluster: TestCluster, passes: TestCluster['passes'] = () => true): string[] {
  const calls: string[] = [];
  cluster.passes = (from, to, message) => {
    if (message.kind === 'request' && WATCHED.includes(message.call.kind)) calls.push(`${message.call.kind} to ${to}`);
    return passes(from, to, message);
  };
  return calls;
}

const putAll = (cluster: TestCluster, more = {}) => Promise.all(KEYS.map((key) => cluster.put('us-1', key, key, more)));
const getAll = (cluster: TestCluster, more = {}) => Promise.all(KEYS.map((key) => cluster.get('us-1', key, more)));
const VALUES = KEYS.map((key) => [key]);

describe('quorum reads of one event loop turn', () => {
  it('are one call, to the nearest replica', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await putAll(cluster);
      await cluster.settle();
      const calls = watchCalls(cluster);
      expect(await getAll(cluster, { level: 'quorum' })).toEqual(VALUES);
      expect(calls).toEqual(['readMany to eu-1']);
    }));

  it('go on to the next replica if that one does not reply', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await putAll(cluster);
      await cluster.settle();
      watchCalls(cluster, (_from, to, { kind }) => to !== 'eu-1' || kind !== 'request');
      const fromMs = cluster.time.nowMs;
      expect(await getAll(cluster, { level: 'quorum', timeoutMs: 5_000 })).toEqual(VALUES);
      expect(cluster.time.nowMs - fromMs).toBeLessThan(600);
    }));

  it('keep their own deadlines', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const reads = [10, 5_000, 5_000].map((timeoutMs) => cluster.get('us-1', 'key', { level: 'quorum', timeoutMs }));
      expect(await codeOf(reads[0]!)).toBe('QUORUM_UNAVAILABLE');
      expect(await Promise.all(reads.slice(1))).toEqual([[], []]);
    }));

  it('get values that are too large for one reply', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const large = Array.from({ length: 100_000 }, (_none, at) => (at * at).toString(36)).join();
      for (const key of KEYS.slice(0, 12)) await cluster.put('eu-1', key, large, { level: 'quorum', timeoutMs: 5_000 });
      const found = await getAll(cluster, { level: 'quorum', timeoutMs: 5_000 });
      expect(found.filter(([value]) => value === large)).toHaveLength(12);
    }),
  );
});

describe('quorum writes', () => {
  it('are confirmed by the streams, without a call', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.settle();
      const calls = watchCalls(cluster);
      await putAll(cluster, { level: 'quorum', timeoutMs: 5_000 });
      expect(calls).toEqual([]);
      expect(await cluster.get('eu-1', 'key-19')).toEqual(['key-19']);
    }));

  it('are not confirmed by a node with another cluster file, which may not keep the key', () =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      placeKeysDifferently(cluster, 'eu-1');
      await cluster.settle();
      expect(await codeOf(cluster.put('us-1', 'key', 'value', { level: 'quorum' }))).toBe('QUORUM_UNAVAILABLE');
    }));

  it.each(['replicationBatch', 'applied'])('are sent by calls if messages of kind %s are lost', (lost) =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.settle();
      watchCalls(cluster, (_from, _to, { kind }) => kind !== lost);
      await cluster.put('us-1', 'key', 'value', { level: 'quorum', timeoutMs: 5_000 });
      expect(await cluster.get('eu-1', 'key')).toEqual(['value']);
    }),
  );
});

describe('forwarded writes of one event loop turn', () => {
  it('are one call, and one that is rejected fails alone', () =>
    onCluster({ us: 2 }, async (cluster) => {
      await cluster.settle();
      const calls = watchCalls(cluster);
      await putAll(cluster);
      expect(calls).toEqual(['writeMany to us-2']);
      expect(await getAll(cluster)).toEqual(VALUES);
      const { keyValues } = cluster.node('us-1').service;
      const edits = [...KEYS, ...KEYS.map((key) => `count-${key}`)].map((key) =>
        keyValues.edit('default', key, { kind: 'increment', by: 1 }, optionsOf()).then(
          ({ counter }) => counter,
          () => 'refused',
        ),
      );
      expect(await Promise.all(edits)).toEqual([...KEYS.map(() => 'refused'), ...KEYS.map(() => '1')]);
    }));

  it('are one call also if they must be ordered with updates, and are applied in their order', () =>
    onCluster({ us: 2 }, async (cluster) => {
      await cluster.settle();
      const ordered = { isOrderedWithUpdates: true };
      const flags: unknown[] = [];
      const calls = watchCalls(cluster, (_from, _to, message) => {
        if (carries(message, 'writeMany')) flags.push(...message.call.writes.map((write) => write?.isOrdered));
        return true;
      });
      const { keyValues } = cluster.node('us-1').service;
      const increment = (key: string) =>
        keyValues.edit('default', key, { kind: 'increment', by: 1 }, optionsOf(ordered));
      const counts = KEYS.map(async (key) => {
        const [, first, second] = await Promise.all([
          cluster.put('us-1', key, '5', ordered),
          increment(key),
          increment(key),
        ]);
        return [first.counter, second.counter];
      });
      expect(await Promise.all(counts)).toEqual(KEYS.map(() => ['6', '7']));
      expect([new Set(calls), new Set(flags)]).toEqual([new Set(['writeMany to us-2']), new Set([true])]);
    }));
});

it('a busy store sends a follower few batches', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.settle();
    const sentAtMs: number[] = [];
    cluster.passes = (from, to, message) => {
      if (from === 'us-1' && to === 'ap-1' && message.kind === 'replicationBatch' && message.rows.length > 0)
        sentAtMs.push(cluster.time.nowMs);
      return true;
    };
    for (const key of KEYS) await cluster.put('us-1', key, key);
    await cluster.time.sleep(200);
    expect(sentAtMs.length).toBeLessThan(KEYS.length);
    expect(await cluster.get('ap-1', 'key-19')).toEqual(['key-19']);
  }));
