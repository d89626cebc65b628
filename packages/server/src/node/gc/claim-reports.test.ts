import type { StoreName } from '@meridian/core/base/ids';
import { vector } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { ClaimReports } from './claim-reports.ts';

const WELL = { isBootstrapped: true, merged: 5, compared: 0, pending: [] as string[] };

it.each<[string, Partial<typeof WELL>, number | undefined]>([
  ['counts once its writes have arrived', {}, 9],
  ['counts once a comparison has brought its writes', { merged: 4, compared: 5 }, 9],
  ['does not count before', { merged: 4 }, undefined],
  ['does not count while it is being bootstrapped', { isBootstrapped: false }, undefined],
  ['lets nothing expired go while a comparison is owed', { pending: ['eu'] }, 0],
])('the report of another store %s', (_name, given, pastMs) => {
  const { isBootstrapped, merged, compared, pending } = { ...WELL, ...given };
  const peer = {
    storeName: 'eu',
    storeId: 'eu.a',
    sequence: 5,
    claims: vector({}),
    expiryPromiseMs: 9,
    isBootstrapped,
  };
  const reports = new ClaimReports(
    stub({
      peers: { otherStores: () => [['eu']], bestNodeOfStore: () => peer, isStoreLive: () => true },
      appliedSequences: { claimsIncludingOwn: () => vector({ 'eu.a': merged }) },
    }),
    stub({ comparedAt: () => vector({ 'eu.a': compared }), pendingStores: () => pending }),
  );
  reports.onTick();
  expect(reports.latestUsableReport('eu' as StoreName)?.pastMs).toBe(pastMs);
});

it.each([
  ['counts for a key that this store does not hold', ['us', 'eu'], false, 9],
  ['does not count for a key that this store holds', ['us', 'eu', 'ap'], false, undefined],
  ['does not count if this store is retired', ['us', 'eu'], true, undefined],
])('a report with missing writes of a store that is down %s', (_name, replicas, isRetired, pastMs) => {
  const eu = {
    storeName: 'eu',
    storeId: 'eu.a',
    sequence: 5,
    claims: vector({ 'ap.a': 3 }),
    expiryPromiseMs: 9,
    isBootstrapped: true,
  };
  const ap = { ...eu, storeName: 'ap', storeId: 'ap.a', claims: vector({}) };
  const reports = new ClaimReports(
    stub({
      catalog: { layout: { isRetiredAndAway: () => isRetired } },
      peers: {
        otherStores: () => [['eu'], ['ap']],
        bestNodeOfStore: (name) => (name === 'eu' ? eu : ap),
        isStoreLive: (name) => name === 'eu',
      },
      appliedSequences: { claimsIncludingOwn: () => vector({ 'eu.a': 5, 'ap.a': 2 }) },
    }),
    stub({ comparedAt: () => undefined, pendingStores: () => [] }),
  );
  reports.onTick();
  expect(reports.latestUsableReport('eu' as StoreName, replicas.map((store) => ({ store })) as never)?.pastMs).toBe(
    pastMs,
  );
});

it('a report that counted while one store was down does not count for its keys once another is down instead', () => {
  const peerOf = (name: string) => ({
    storeName: name,
    storeId: `${name}.a`,
    sequence: 0,
    claims: vector({ 'ap.a': 3 }),
    expiryPromiseMs: 9,
    isBootstrapped: true,
  });
  let down = 'ap';
  const reports = new ClaimReports(
    stub({
      catalog: { layout: { isRetiredAndAway: () => false } },
      peers: {
        otherStores: () => [['eu'], ['ap'], ['sa'], ['unseen']],
        bestNodeOfStore: (name) => (name === 'unseen' ? undefined : peerOf(name)),
        isStoreLive: (name) => name !== down,
      },
      appliedSequences: { claimsIncludingOwn: () => vector({ 'ap.a': 2 }) },
    }),
    stub({ comparedAt: () => undefined, pendingStores: () => [] }),
  );
  const pastMsFor = (store: string) => reports.latestUsableReport('eu' as StoreName, stub([{ store }]))?.pastMs;
  reports.onTick();
  expect(pastMsFor('sa')).toBe(9);
  down = 'sa';
  reports.onTick();
  expect(pastMsFor('ap')).toBeUndefined();
});
