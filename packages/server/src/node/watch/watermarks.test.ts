import { statusWith } from '@meridian/core/cluster/node-status.testing';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { describe, expect, it } from 'vitest';
import { CHOSEN_VALUE_DELAY_MS_MAX } from '../runtime/limits.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import { replicasOn } from '../store/catalog/replicas.testing.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import { Watermarks } from './watermarks.ts';

const USUAL = {
  mode: 'eventual',
  own: {},
  unstreamed: {},
  isUp: true,
  isBootstrapped: true,
  isOwnBootstrapped: true,
  caughtUpAsOfMs: 1,
};

/**
 * A peer reports the sequence 5 at the time 0, and later 6. By then, this store has all writes up to `caughtUpAsOfMs`.
 */
function tracking(situation: Partial<typeof USUAL>) {
  const { mode, own, isOwnBootstrapped, ...given } = { ...USUAL, ...situation };
  const peer = { ...given, storeId: 'eu.a', sequence: 5, registersCaughtUpAsOfMs: given.caughtUpAsOfMs };
  const [clock, store] = [manualClock(), { id: 'us.a' }];
  const watermarks = new Watermarks(
    stub<NodeContext>({
      clock,
      sleeps: new Sleeps(clock),
      store,
      unstreamedDifferences: () => own,
      self: { store: 'us' },
      bootstrap: { isBootstrapped: () => isOwnBootstrapped },
      catalog: { layout: { epoch: 0 }, replicaListsIn: () => [replicasOn('us', 'eu')] },
      status: statusWith(() => ({ isBootstrapped: isOwnBootstrapped })),
      peers: {
        all: () => [peer],
        otherStores: () => [['eu', [peer]]],
        bestNodeOfStore: () => peer,
        nodesOf: (name) => (name === 'eu' ? [peer] : []),
        sharesStore: () => false,
        nodesSharingOwnStore: () => [],
      },
    }),
  );
  watermarks.onTick();
  [clock.nowMs, peer.sequence] = [2 * CHOSEN_VALUE_DELAY_MS_MAX, 6];
  watermarks.onTick();
  return {
    watermarks,
    store,
    sequences: () => [...watermarks.watermarkFor(stub<Namespace>({ mode, placement: 'all' })).values()],
  };
}

describe('the point from which a watcher can go on at another store', () => {
  const strong = { mode: 'strong', caughtUpAsOfMs: CHOSEN_VALUE_DELAY_MS_MAX + 1 };

  it.each<Partial<typeof USUAL>>([
    {},
    strong,
    { own: { registers: true } },
    { unstreamed: { records: true }, isUp: false },
  ])('is the last report that this store has caught up with: %j', (situation) => {
    expect(tracking(situation).sequences()).toEqual([5]);
  });

  it.each<Partial<typeof USUAL>>([
    { caughtUpAsOfMs: 0 },
    { ...strong, caughtUpAsOfMs: CHOSEN_VALUE_DELAY_MS_MAX },
    { ...strong, own: { registers: true } },
    { own: { records: true } },
    { unstreamed: { records: true } },
    { isOwnBootstrapped: false },
    { isBootstrapped: false },
  ])('does not move while writes may be missing: %j', (situation) => {
    expect(tracking(situation).sequences()).toEqual([]);
  });

  it('is forgotten when this store takes a new id', () => {
    const { watermarks, store, sequences } = tracking({});
    store.id = 'us.b';
    expect(sequences()).toEqual([]);
    watermarks.onTick();
    expect(sequences()).toEqual([]);
  });
});
