import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { vector } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it, vi } from 'vitest';
import type { Peer } from '../cluster/peer.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { scheduleComparisons } from '../store/metadata/comparison-schedule.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import type { ClaimsOfLostStores } from './claims-of-lost-stores.ts';
import type { StoreComparison } from './compare-stores.ts';
import { PendingComparisons } from './pending-comparisons.ts';
import type { RegularComparisons } from './regular-comparisons.ts';
import type { RetirementComparisons } from './retirement-comparisons.ts';

const EU = ['eu' as StoreName];

/** The comparisons of us, while eu is up and ap is down. */
function started({ store, clock }: StoreAlone) {
  const eu = { isBootstrapped: true, claims: vector({ 'ap.a': 1 }) };
  const [compareWith, onCompared] = [vi.fn(), vi.fn()];
  const context = stub<NodeContext>({
    self: { store: 'us' },
    log: SILENT_LOG,
    missedDeletes: { witnesses: () => [] },
    metrics: { storesReplaced: 0 },
    catalog: { all: () => [] },
    placement: { allStores: () => [{ name: 'us' }, { name: 'eu' }, { name: 'ap' }] },
    peers: {
      otherStores: () => [
        ['eu', []],
        ['ap', []],
      ],
      bestNodeOfStore: () => eu,
      isStoreLive: (name) => name === 'eu',
    },
  });
  const pending = new PendingComparisons(
    { ...context, store, clock },
    stub<StoreComparison>({ compareWith }),
    stub<ClaimsOfLostStores>({
      storesToCompare: () => [],
      snapshotPeerClaims: vi.fn(),
      claimUnclaimedWrites: vi.fn(),
      onCompared,
    }),
    stub<RegularComparisons>({ storesToCompare: () => [], onCompared: vi.fn() }),
    stub<RetirementComparisons>({ storesToCompare: () => [], begin: vi.fn(), onCompared: vi.fn() }),
  );
  pending.job.start();
  return { pending, eu, compareWith, onCompared };
}

describe('a comparison with another store', () => {
  it('runs twice after a disk was replaced, and stays owed to an absent store after a restart', () =>
    onStore(async (alone) => {
      const { pending, compareWith, onCompared } = started(alone);
      pending.onStoreReplaced(stub<Peer>({ storeName: 'eu' }), 'eu.old' as StoreId);
      await alone.time.sleep(45_000);
      expect(compareWith.mock.calls.map(([name]) => name)).toEqual(['eu', 'eu']);
      expect(onCompared).toHaveBeenCalledTimes(2);
      expect(started(alone).pending.pendingStores()).toEqual(['ap']);
    }));

  it('gets more time after each failure, up to a limit, until the node stops', () =>
    onStore(async (alone) => {
      await scheduleComparisons(alone.store, EU);
      const { pending, compareWith } = started(alone);
      compareWith.mockRejectedValue(new Error('too slow'));
      await alone.time.sleep(27_000);
      pending.job.stop();
      await alone.time.sleep(20_000);
      expect(compareWith.mock.calls.map(([, { timeoutMs }]) => timeoutMs / 1_000)).toEqual([10, 20, 40, 80, 80]);
    }));

  it('does not satisfy a request that came while it ran', () =>
    onStore(async (alone) => {
      await scheduleComparisons(alone.store, EU);
      const { pending, compareWith } = started(alone);
      compareWith.mockImplementationOnce(() => scheduleComparisons(alone.store, EU));
      await alone.time.sleep(10_000);
      expect(pending.hasAny).toBe(true);
      await alone.time.sleep(15_000);
      expect(pending.hasAny).toBe(false);
    }));

  it('runs once whenever the writes of an absent store have not spread for a minute', () =>
    onStore(async (alone) => {
      const { eu, compareWith } = started(alone);
      for (const before of [0, 1]) {
        await alone.time.sleep(59_000);
        expect(compareWith).toHaveBeenCalledTimes(before);
        await alone.time.sleep(100_000);
        expect(compareWith).toHaveBeenCalledTimes(before + 1);
        eu.claims = vector({ 'ap.a': 2 });
      }
    }));
});
