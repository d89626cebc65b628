import type { StoreId } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { warnOfLostRows } from './lost-rows.ts';

const USUAL = { mayLackRows: false, lacksValues: false, incomplete: '', isOnlyReplica: true, areOthersEnough: false };

it.each<[string, Partial<typeof USUAL>, boolean]>([
  ['no store has lost any', {}, false],
  ['the cluster has detected the loss', { mayLackRows: true }, true],
  ['the other copies show the loss', { lacksValues: true }, true],
  ['the other copies have every key', { mayLackRows: true, areOthersEnough: true }, false],
  ['the only replica was bootstrapped again since', { incomplete: 'us.old' }, true],
  ['one of several replicas was bootstrapped again since', { incomplete: 'us.old', isOnlyReplica: false }, false],
  ['another store has lost them', { incomplete: 'eu.old' }, false],
])('a restore warns of lost rows, or not, if %s', async (_when, situation, warns) => {
  const { incomplete, isOnlyReplica, areOthersEnough, ...flags } = { ...USUAL, ...situation };
  const warn = vi.fn();
  await warnOfLostRows(
    stub({
      incompleteStores: new Set([incomplete as StoreId]),
      segments: [{ store: 'us.old' }, { store: 'eu.old' }],
      observer: { warn },
    }),
    stub({
      copies: [{ point: { id: 'us.new', store: 'us' }, ...flags }],
      lostDiskStandIns: [],
      replicaMap: async () => ({ isSoleReplicaOfAnyKey: () => isOnlyReplica }),
      hasEveryKey: async (_id, copies) => areOthersEnough || copies?.length === 1,
    }),
    stub({ name: 'shop' }),
  );
  expect(warn.mock.calls).toEqual(warns ? [[{ kind: 'rows-lost', namespace: 'shop', stores: ['us'] }]] : []);
});
