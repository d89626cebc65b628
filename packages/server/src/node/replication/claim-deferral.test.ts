import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import { expect, it, vi } from 'vitest';
import { manualClock, stub } from '../store/context.testing.ts';
import { DeferredClaims } from '../store/freshness/deferred-claims.ts';
import { ClaimDeferral, DEFERRED_MS_MAX } from './claim-deferral.ts';

const ORIGIN = 'eu-1.a' as StoreId;
const MERGED = 5 as Sequence;
const USUAL = { hasRegionOfSeveralStores: true, isChanging: false, isBootstrapped: true, nodesOfOrigin: 1 };

it.each<[string, Partial<typeof USUAL>, boolean]>([
  ['is deferred', {}, true],
  ['is committed during a layout change, which waits for it', { isChanging: true }, false],
  ['is committed if each region has one store', { hasRegionOfSeveralStores: false }, false],
  ['is committed during a bootstrap', { isBootstrapped: false }, false],
  ['is committed if its origin is a shared store', { nodesOfOrigin: 2 }, false],
])('the claim of a batch without rows %s', (_name, given, isDeferred) => {
  const { hasRegionOfSeveralStores, isChanging, isBootstrapped, nodesOfOrigin } = { ...USUAL, ...given };
  const positions = new Map([[ORIGIN, { cursor: MERGED, applied: MERGED, isFilled: true }]]);
  const deferredClaims = new DeferredClaims({ positions });
  const deferral = new ClaimDeferral(
    stub({
      bootstrap: { isBootstrapped: () => isBootstrapped },
      catalog: { hasRegionOfSeveralStores, layout: { isChanging } },
      clock: manualClock(),
      localStore: { deferredClaims },
      peers: { nodesOf: () => Array.from({ length: nodesOfOrigin }, () => ({})) },
      store: {},
    }),
  );
  const batch = stub<Message<'replicationBatch'>>({ origin: ORIGIN, from: MERGED, upTo: 9, isWhole: true, rows: [] });
  expect(deferral.tryDefer(batch, MERGED)).toBe(isDeferred);
  expect(deferredClaims.positionOf(ORIGIN)?.applied).toBe(isDeferred ? 9 : MERGED);
});

function deferring(store = {}) {
  const positions = new Map([[ORIGIN, { cursor: MERGED, applied: MERGED, isFilled: true }]]);
  const [clock, origin] = [manualClock(), { storeId: ORIGIN as string, isPingOverdue: false }];
  const update = vi.fn(() => Promise.reject(new Error('the disk has failed')));
  const deferral = new ClaimDeferral(
    stub({
      bootstrap: { isBootstrapped: () => true },
      catalog: { hasRegionOfSeveralStores: true, layout: {} },
      clock,
      localStore: { deferredClaims: new DeferredClaims({ positions }), update },
      peers: { nodesOf: () => [origin], bestNodeOfStore: () => origin, isPingOverdue: () => origin.isPingOverdue },
      store,
    }),
  );
  const tryDefer = ({ rows = [] as [][], isWhole = true, mergedTo = MERGED as number } = {}) =>
    deferral.tryDefer(stub({ origin: ORIGIN, from: MERGED, upTo: 9, isWhole, rows }), mergedTo as Sequence);
  return { deferral, tryDefer, clock, origin, update };
}

it.each([
  ['has rows', { rows: [[]] as [][] }, {}],
  ['does not reach the end of the index', { isWhole: false }, {}],
  ['does not follow what was merged', { mergedTo: 7 }, {}],
  ['arrives at a shared store', {}, { shared: {} }],
])('a batch that %s is committed', (_name, batch, store) => {
  expect(deferring(store).tryDefer(batch)).toBe(false);
});

it.each([
  ['waits while it is recent', DEFERRED_MS_MAX - 1, {}, 0],
  ['is saved after some time', DEFERRED_MS_MAX, {}, 1],
  ['is saved when its origin falls quiet', 0, { isPingOverdue: true }, 1],
  ['is saved when its origin has a new id', 0, { storeId: 'eu-1.b' }, 1],
])('a deferred claim %s', (_name, nowMs, change, commits) => {
  const { deferral, tryDefer, clock, origin, update } = deferring();
  tryDefer();
  clock.nowMs = nowMs;
  Object.assign(origin, change);
  deferral.onTick();
  deferral.onTick();
  expect(update).toHaveBeenCalledTimes(commits);
});

it('saves a deferred claim when its origin goes down, and pauses before it retries', async () => {
  const { deferral, tryDefer, clock, origin, update } = deferring();
  deferral.save();
  tryDefer();
  deferral.onDown(stub({ storeId: 'ap-1.a' }));
  expect(update).not.toHaveBeenCalled();
  deferral.onDown(stub({ storeId: ORIGIN }));
  await new Promise(setImmediate);
  origin.isPingOverdue = true;
  deferral.onTick();
  expect(update).toHaveBeenCalledOnce();
  clock.nowMs = DEFERRED_MS_MAX;
  deferral.onTick();
  expect(update).toHaveBeenCalledTimes(2);
});
