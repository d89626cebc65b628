import { namespaceIdOf, type StoreId } from '@meridian/core/base/ids';
import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling, vector } from '@meridian/core/record/entries/record.testing';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import { describe, expect, it, vi } from 'vitest';
import { xxh3Hashes } from '../../../adapters/system/xxh3-hashes.ts';
import type { AbsentRecords } from '../../eventual/absent-records.ts';
import { replicasOn } from '../../store/catalog/replicas.testing.ts';
import { storedKey, stub } from '../../store/context.testing.ts';
import type { NodeContext } from '../../store/context.ts';
import { updateStreamPositions } from '../../store/metadata/positions.ts';
import { readFloorForKey } from '../../store/metadata/register-floors.ts';
import { onStore, type StoreAlone } from '../../store/store.testing.ts';
import { GainedKeys } from './gained-keys.ts';

const KEY = storedKey('cart');
const BYTES = encodeRecord(record([sibling(dot('eu.a', 1), 1)]));

/** A store that gains a key from eu, while ap is retired. */
function gaining({ store, clock }: StoreAlone, { phase = 'copying', isCancelled = false } = {}) {
  const running = stub<RunningLayout>({ epoch: 2, since: 1, phase, isCancelled });
  const namespace = { id: namespaceIdOf(KEY), mode: 'eventual', partitionBy: 'key' };
  const eu = {
    storeName: 'eu',
    isBootstrapped: true,
    sequence: 1,
    bootstrappingReports: 0,
    claims: vector({ 'ap.a': 4, 'ap.b': 20 }),
  };
  const layout = {
    epoch: 2,
    latest: { running },
    absentRetiredStores: vi.fn().mockReturnValue(['ap']),
    isRetiredAndAway: (name: string) => name === 'ap',
  };
  const merge = vi.fn();
  const context = stub<NodeContext>({
    self: { store: 'us' },
    bootstrap: { isBootstrapped: () => true },
    localStore: {
      merge,
      readAllBytes: async () => [],
      removedSummaries: { entriesAfterRemoval: () => new Map() },
      removedRegisters: { forget: () => {} },
    },
    peers: { otherStores: () => [['eu']], bestNodeOfStore: () => eu, isLive: () => true, isStoreServing: () => true },
    catalog: {
      layout,
      retainedNamespaces: () => [namespace],
      byId: () => namespace,
      replicas: () => replicasOn('eu'),
      layoutChange: {
        isAddedStore: () => false,
        gainsPartition: () => true,
        originalStores: vi.fn().mockReturnValue(['us', 'eu', 'ap']),
      },
    },
    calls: {
      call: async (node, _id, _timeout, call) => {
        if (call.kind === 'removed')
          return { storeId: node, summaries: [{ floor: { round: 10, version: 3 }, vector: vector({}) }] };
        if (call.kind === 'fetch') return [[KEY, BYTES]];
        const isFirstPage = call.kind === 'scan' && call.from === storedKey('');
        return { rows: isFirstPage ? [[KEY, new Uint8Array(8)]] : [], isComplete: true };
      },
    },
  });
  const arrivals = new GainedKeys(
    { ...context, store, clock, hashes: xxh3Hashes },
    stub<AbsentRecords>({ removeAllGoneAtSources: async () => {} }),
  );
  return {
    eu,
    layout,
    merge,
    copy: () => arrivals.copy(running),
    mayLack: () => arrivals.mayLack(KEY),
  };
}

describe('a store that gains keys', () => {
  it.each([
    [{ phase: 'announced' }, true],
    [{ phase: 'rewriting' }, false],
    [{ phase: 'rewriting', isCancelled: true }, true],
  ])('may lack them at %j: %s', (change, mayLack) =>
    onStore(async (alone) => expect(gaining(alone, change).mayLack()).toBe(mayLack)),
  );

  it('has them once it has copied the records and the floor', () =>
    onStore(async (alone) => {
      const { copy, mayLack, merge } = gaining(alone);
      expect([mayLack(), await copy(), mayLack()]).toEqual([true, true, false]);
      expect(merge.mock.calls).toEqual([[[{ key: KEY, bytes: BYTES }], false, true]]);
      expect(readFloorForKey(alone.store, KEY)).toEqual({ round: 10, version: 3 });
    }));

  it('does not trust a copy during which the phase changed', () =>
    onStore(async (alone) => {
      const { copy, mayLack, merge, layout } = gaining(alone);
      merge.mockImplementationOnce(() => layout.epoch++);
      expect([await copy(), mayLack()]).toEqual([false, true]);
    }));

  it('starts over if its source was bootstrapped meanwhile', () =>
    onStore(async (alone) => {
      const { copy, merge, eu } = gaining(alone);
      merge.mockImplementationOnce(() => eu.bootstrappingReports++);
      await expect(copy()).rejects.toThrow('restarted its bootstrap');
      await copy();
      expect(merge).toHaveBeenCalledTimes(2);
    }));

  it('claims no more writes of a retired store than its source had', () =>
    onStore(async (alone) => {
      const ids = ['ap.a', 'ap.b', 'eu.a'] as StoreId[];
      await updateStreamPositions(alone.store, () =>
        ids.map((id) => [id, stub<StreamPosition>({ cursor: 9, applied: 9 })] as const),
      );
      await gaining(alone).copy();
      expect(ids.map((id) => alone.store.positions.get(id))).toMatchObject(
        [4, 9, 9].map((at) => ({ cursor: at, applied: at })),
      );
    }));
});
