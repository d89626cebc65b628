import { setImmediate } from 'node:timers/promises';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { majorityQuorum } from '@meridian/core/cluster/placement/quorum';
import { describe, expect, it, vi } from 'vitest';
import type { StoreComparison } from '../repair/compare-stores.ts';
import { ROLLBACK_HELLO_WAIT_MS } from '../runtime/limits.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import { replicasOn } from '../store/catalog/replicas.testing.ts';
import { manualClock, SILENT_LOG, stub } from '../store/context.testing.ts';
import { MajorityChecks, type MajorityContext } from './majority-checks.ts';

const ID = namespaceIdFor('locks', 1);
const NOW_MS = 10_000;
const UNKNOWN = Number.NEGATIVE_INFINITY;
const USUAL = {
  serving: ['eu'],
  isBootstrapped: true,
  connectedAtMs: 0,
  isChanging: false,
  isTaken: true,
  mayLackNotices: false,
};

function watching(situation: Partial<typeof USUAL> = {}) {
  const { serving, isChanging, isTaken, ...peer } = { ...USUAL, ...situation };
  const [clock, store, layout] = [manualClock(NOW_MS), { id: 'us.a' }, { epoch: 1, isChanging }];
  const replicas = replicasOn('us', 'eu', 'ap');
  const context = stub<MajorityContext>({
    clock,
    sleeps: new Sleeps(clock),
    store,
    log: SILENT_LOG,
    self: { store: 'us' },
    catalog: {
      layout,
      byId: () => ({ id: ID, placement: 'all' }),
      replicaListsIn: () => [replicas],
      quorum: () => majorityQuorum(3),
    },
    peers: {
      otherStores: () => [['eu'], ['ap']],
      bestNodeOfStore: (storeName) => ({ ...peer, storeName, unstreamed: { registers: true } }),
      isStoreServing: (name) => serving.includes(name),
    },
  });
  const checks = new MajorityChecks(
    context,
    stub<StoreComparison>({ syncRegistersWith: vi.fn().mockResolvedValue(isTaken) }),
  );
  const checkedAt = async (nowMs: number) => {
    clock.nowMs = nowMs;
    checks.freshAtMs(ID);
    await setImmediate();
    return checks.freshAtMs(ID);
  };
  return { checks, checkedAt, store, layout };
}

describe('a watched strong namespace', () => {
  it.each<[string, Partial<typeof USUAL>]>([
    ['is away', {}],
    ['cannot stream what it has proposed', { serving: ['eu', 'ap'], mayLackNotices: true }],
  ])('is compared with a majority every two seconds while a store %s', async (_name, situation) => {
    const { checkedAt } = watching(situation);
    expect([await checkedAt(10_000), await checkedAt(11_999), await checkedAt(12_000)]).toEqual([
      10_000, 10_000, 12_000,
    ]);
  });

  it.each<[string, Partial<typeof USUAL>]>([
    ['all stores stream', { serving: ['eu', 'ap'] }],
    ['no majority is up', { serving: [] }],
    ['the other store is being bootstrapped', { isBootstrapped: false }],
    ['the other store has just started', { connectedAtMs: NOW_MS - ROLLBACK_HELLO_WAIT_MS }],
    ['the layout changes', { isChanging: true }],
    ['not all registers were taken', { isTaken: false }],
  ])('gets no freshness from a comparison if %s', async (_name, situation) => {
    expect(await watching(situation).checkedAt(NOW_MS)).toBe(UNKNOWN);
  });

  it('loses its freshness with a new layout, and with a new id of the store', async () => {
    const { checks, checkedAt, store, layout } = watching();
    await checkedAt(NOW_MS);
    layout.epoch += 1;
    expect([checks.freshAtMs(ID), await checkedAt(NOW_MS)]).toEqual([UNKNOWN, NOW_MS]);
    store.id = 'us.b';
    expect(checks.freshAtMs(ID)).toBe(UNKNOWN);
  });
});
