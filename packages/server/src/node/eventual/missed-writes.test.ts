import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { expect, it } from 'vitest';
import { storedKey, stub } from '../store/context.testing.ts';
import { mayHaveMissedWrites } from './missed-writes.ts';

const RETURNED = {
  isBehind: true,
  mode: 'eventual',
  isReplica: true,
  isStalled: false,
  replicaIn: 'us',
  peerIn: 'us',
  isAwaited: true,
};

it.each([
  ['fetches a key from its region', { isAwaited: false }, true],
  ['stops once it has caught up', { isBehind: false }, false],
  ['leaves strong keys to consensus', { mode: 'strong' }, false],
  ['fetches no key that it must not hold', { isReplica: false }, false],
  ['fetches nothing onto a stalled disk', { isStalled: true }, false],
  ['asks another region if it is the only replica in its own', { replicaIn: 'eu' }, true],
  ['asks no other region once it is ready', { replicaIn: 'eu', isAwaited: false }, false],
  ['asks no other region if nobody in its own could write', { replicaIn: 'eu', peerIn: 'eu' }, false],
])('a store that was away %s', (_title, changes, fetches) => {
  const { isBehind, mode, isReplica, isStalled, replicaIn, peerIn, isAwaited } = { ...RETURNED, ...changes };
  const self = { store: 'own', region: 'us' };
  const context = stub<Parameters<typeof mayHaveMissedWrites>[0]>({
    self,
    catchUp: { isBehind, delaysReadinessFor: () => isAwaited },
    status: statusWith(() => (isStalled ? { store: 'stalled' } : {})),
    catalog: {
      byId: () => ({ mode }),
      isReplicaHere: () => isReplica,
      replicas: () => [self, { store: 'other', region: replicaIn }],
    },
    peers: { otherStores: () => [['third', [{ region: peerIn }]]] },
  });
  expect(mayHaveMissedWrites(context, storedKey('a'))).toBe(fetches);
});
