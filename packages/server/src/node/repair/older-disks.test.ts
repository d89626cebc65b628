import { vector } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import type { Peer } from '../cluster/peer.ts';
import { stub } from '../store/context.testing.ts';
import { findRolledBackStores, highestClaimsInCluster, seemsRolledBack } from './older-disks.ts';

it('believes no retired or fenced witness, and nothing about a disk whose loss was accepted', () => {
  const witness = (node: string, seen: number) =>
    stub<Peer>({ node, isFenced: node === 'shut out', claims: vector({ 'us.a': seen, 'lost.a': 1 }) });
  const all = [witness('well', 2), witness('retired', 3), witness('shut out', 4)];
  const seen = highestClaimsInCluster(
    stub({
      appliedSequences: { claims: () => vector({ 'eu.a': 1 }) },
      losses: { isStoreFenced: (id) => id === 'lost.a' },
      peers: { all: () => all.values(), isRetired: (peer) => peer === all[1] },
    }),
  );
  expect(seen).toEqual(vector({ 'eu.a': 1, 'us.a': 2 }));
});

it.each([
  [{ 'us.old': 5, 'eu.a': 9 }, false],
  [{ 'us.old': 6 }, true],
])('a disk with five writes of its former id is older if others have seen %j: %s', (claims, isOlder) => {
  const seen = vector(claims);
  const olderIf = (isProven: boolean) =>
    findRolledBackStores(
      stub({
        store: { id: 'us.new' },
        bootstrap: { rollback: { isProven, held: [['us.old', 5]] } },
        peers: { otherStores: () => [] },
      }),
      vector({ ...claims, 'us.new': 3 }),
    );
  expect([olderIf(false), olderIf(true)]).toEqual([isOlder ? ['us'] : [], ['us']]);
  const peer = { storeId: 'us.new', sequence: 0, claims: vector({ 'us.old': 5 }) };
  expect([true, false].map((isBootstrapped) => seemsRolledBack(stub({ ...peer, isBootstrapped }), seen))).toEqual([
    isOlder,
    false,
  ]);
});
