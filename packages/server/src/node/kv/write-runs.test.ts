import type { MeridianError } from '@meridian/core/base/errors';
import { DELETE } from '@meridian/core/record/mutation';
import { describe, expect, it } from 'vitest';
import { onCluster, optionsOf, type TestCluster, withOldDefaults } from '../cluster.testing.ts';
import type { KeyMutation } from '../service/key-values.ts';
import type { StepOperation } from '../service/several-keys.ts';

const putting = (key: string, text: string | Uint8Array, context?: string): KeyMutation => ({
  key,
  action: { kind: 'put', value: { body: Buffer.from(text), contentType: 'image/png' } },
  context,
});

async function writeEach(
  cluster: TestCluster,
  namespace: string,
  mutations: readonly KeyMutation[],
  timeoutMs = 5_000,
) {
  const outcomes = await cluster
    .node('us-1')
    .service.keyValues.writeEach(namespace, mutations, optionsOf({ timeoutMs }));
  return outcomes.map((one) => (one instanceof Error ? (one as MeridianError).code : one.existed));
}

/** Counts the updates of a node's store that write keys of clients. */
function countUpdates(cluster: TestCluster): readonly number[] {
  const sizes: number[] = [];
  const { store } = cluster.member('us-1').process!;
  const update = store.update.bind(store);
  store.update = (keys, decide) =>
    update(keys, (view) => {
      const decision = decide(view);
      if (keys.some((key) => key.startsWith('default'))) sizes.push(decision.writes.length);
      return decision;
    });
  return sizes;
}

it('a step whose read cannot be shown still reports its writes', () =>
  onCluster({ us: 1 }, async (cluster) => {
    const { severalKeys } = cluster.node('us-1').service;
    await cluster.put('us-1', 'large', 'x'.repeat(5_000));
    const scheduleDecode = () => Promise.reject(new Error('This read has failed.'));
    const operations = [{ key: 'large', action: 'get' }, putting('new', 'one') as StepOperation] as const;
    const outcomes = await severalKeys.commit('default', operations, optionsOf({ scheduleDecode }));
    expect(outcomes).toEqual([new Error('This read has failed.'), expect.objectContaining({ existed: false })]);
    expect(await cluster.get('us-1', 'new')).toEqual(['one']);
  }));

describe('a run of writes', () => {
  it.each(['eventual', 'strong'] as const)('gives each key its own outcome in a namespace of mode %s', (mode) =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('shop', { mode, quotaBytes: 1024 * 1024 }, optionsOf());
      await cluster.settle();
      for (const key of ['text', 'old']) await cluster.put('us-1', key, 'words', { in: 'shop' });
      const outcomes = await writeEach(cluster, 'shop', [
        putting('new', 'one'),
        { key: 'text', action: { kind: 'edit', edit: { kind: 'increment', by: 1 } } },
        putting('forged', 'two', 'no context'),
        putting('large', new Uint8Array(2 * 1024 * 1024)),
        { key: 'none', action: { kind: 'edit', edit: { kind: 'touch', ttlMs: 1_000 } } },
        { key: 'old', action: DELETE },
      ]);
      expect(outcomes).toEqual([false, 'WRONG_TYPE', 'INVALID_CONTEXT', 'QUOTA_EXCEEDED', 'KEY_NOT_FOUND', true]);
      await cluster.settle();
      const values = ['new', 'text', 'forged', 'large', 'old'].map((key) => cluster.get('eu-1', key, { in: 'shop' }));
      expect(await Promise.all(values)).toEqual([['one'], ['words'], [], [], []]);
    }),
  );

  it('is one update of the store, unless its values or those that it replaces are large', () =>
    onCluster({ us: 1 }, async (cluster) => {
      const keys = ['a', 'b', 'c', 'd'];
      const sizes = countUpdates(cluster);
      const writeAll = (value: string | Uint8Array) =>
        writeEach(
          cluster,
          'default',
          keys.map((key) => putting(key, value)),
        );
      expect(await writeAll('small')).toEqual([false, false, false, false]);
      expect(await writeAll(new Uint8Array(600 * 1024))).toEqual([true, true, true, true]);
      expect(await writeAll('small again')).toEqual([true, true, true, true]);
      expect(sizes).toEqual([4, 2, 2, 2, 2]);
    }));

  it('writes the keys of its own store although another store of the region is down', () =>
    onCluster(
      { us: 2 },
      async (cluster) => {
        const keys = Array.from({ length: 20 }, (_none, at) => `key-${at}`);
        const mutations = keys.map((key) => putting(key, key));
        expect(new Set(await writeEach(cluster, 'default', mutations))).toEqual(new Set([false]));
        cluster.crash('us-2');
        await cluster.settle();
        const own = keys.map(
          (key) => cluster.member('us-1').disk.durableRecord(`default.1\0${key}` as never) !== undefined,
        );
        expect(new Set(own)).toEqual(new Set([true, false]));
        expect(await writeEach(cluster, 'default', mutations)).toEqual(
          own.map((isOwn) => isOwn || 'REPLICA_UNAVAILABLE'),
        );
      },
      withOldDefaults,
    ));
});
