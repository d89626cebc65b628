import { vector } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it } from 'vitest';
import type { Store } from '../../../ports/store.ts';
import type { Peers } from '../../cluster/peers.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { replicasOn } from '../catalog/replicas.testing.ts';
import { manualClock, storedKey, stub } from '../context.testing.ts';
import { AppliedSequences } from './applied-sequences.ts';

const LOST = { storeId: 'eu.new', reportedAtMs: 1, claims: vector({ 'eu.old': 4 }), hasSurvivors: true };

function covering(situation: Partial<typeof LOST> = {}) {
  const { hasSurvivors, ...peer } = { ...LOST, ...situation };
  const clock = manualClock();
  const appliedSequences = new AppliedSequences(
    stub<Store>({ id: 'us.new', sequence: 0, positions: { get: () => undefined } }),
    stub<Catalog>({ holders: () => replicasOn('us', 'eu', 'ap'), layout: { isRetiredAndAway: () => false } }),
    stub<Peers>({ all: () => [peer], nodesOf: (name) => (name === 'eu' ? [peer] : []) }),
    clock,
    {
      deferredClaims: { positionOf: () => undefined },
      hasAllOfLostStores: () => hasSurvivors,
      hasAllOfRetired: () => false,
      hasCopied: () => false,
      hasSettledWrites: () => true,
    },
  );
  return {
    appliedSequences,
    clock,
    serves: (seen: Record<string, number>) => appliedSequences.isCovered(storedKey('a'), vector(seen)),
  };
}

describe('a session that has seen a write of a lost disk', () => {
  it.each<[string, Partial<typeof LOST>]>([
    ['a peer has the disk', { storeId: 'eu.old' }],
    ['a peer has the write', { claims: vector({ 'eu.old': 5 }) }],
    ['a peer has not reported since', { reportedAtMs: 0 }],
    ['surviving writes have yet to arrive', { hasSurvivors: false }],
  ])('waits if %s', (_name, situation) => {
    expect(covering(situation).serves({ 'eu.old': 5 })).toBe(false);
  });

  it.each([
    ['us.old', true],
    ['us.new', false],
    ['eu.new', false],
    ['ap.unknown', false],
  ])('is served although a write of %s is missing too: %s', (id, isServed) => {
    expect(covering().serves({ 'eu.old': 5, [id]: 1 })).toBe(isServed);
  });

  it('needs new reports only if it names a later write', () => {
    const { serves, clock } = covering();
    serves({ 'eu.old': 5 });
    clock.nowMs = 2;
    expect([serves({ 'eu.old': 5 }), serves({ 'eu.old': 6 })]).toEqual([true, false]);
  });

  it('gets no cached copy that lacks the write', () => {
    const isEnough = (upTo: number) =>
      covering().appliedSequences.isCachedCopyFreshEnough(
        vector({ 'eu.old': upTo }),
        storedKey('a'),
        vector({ 'eu.old': 5 }),
      );
    expect([isEnough(4), isEnough(5)]).toEqual([false, true]);
  });
});
