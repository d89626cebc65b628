import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { REPLICATION_BATCH, type ReplicationBatch } from '@meridian/core/protocol/messages';
import { expect, it } from 'vitest';
import { manualClock, stub } from '../store/context.testing.ts';
import { DeferredClaims } from '../store/freshness/deferred-claims.ts';
import { ClaimDeferral } from './claim-deferral.ts';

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
  const batch = [REPLICATION_BATCH, ORIGIN, 'us-1.a', MERGED, 9, true, []] as unknown as ReplicationBatch;
  expect(deferral.tryDefer(batch, MERGED)).toBe(isDeferred);
  expect(deferredClaims.positionOf(ORIGIN)?.applied).toBe(isDeferred ? 9 : MERGED);
});
