import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { vector } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it } from 'vitest';
import { optionsOf } from '../cluster.testing.ts';
import { replicasOn } from '../store/catalog/replicas.testing.ts';
import { stub } from '../store/context.testing.ts';
import type { NodeContext } from '../store/context.ts';
import type { KnownStores } from '../strong/registers/known-stores.ts';
import type { LayoutAgreement } from './layout-agreement.ts';
import { retireStore } from './retirement.ts';

const LOST = {
  wanted: 'ap',
  isLive: false,
  isEuLive: true,
  unreachableFromEu: ['ap'],
  holders: ['us', 'ap'],
  laterHolders: ['us', 'ap'],
  agreed: stub<LayoutDefinition>({ version: 1, retired: [] }),
};

function retire(situation: Partial<typeof LOST> = {}) {
  const { wanted, isLive, isEuLive, unreachableFromEu, holders, laterHolders, agreed } = { ...LOST, ...situation };
  const eu = {
    node: 'eu-1',
    storeName: 'eu',
    layout: { unreachable: unreachableFromEu },
    claims: vector({ 'ap.c': 1 }),
  };
  const context = stub<NodeContext>({
    self: { store: 'us', node: 'us-1' },
    placement: { allStores: () => [{ name: 'us' }, { name: 'eu' }, { name: 'ap' }] },
    clusterClock: { wallMs: () => 50 },
    appliedSequences: { claims: () => vector({ 'ap.b': 1, 'eu.a': 1 }) },
    peers: { all: () => [eu], isLive: () => isEuLive, isStoreLive: () => isLive },
    catalog: {
      all: () => [{ name: 'shop' }],
      replicasOfPartition: (_namespace, _partition, side) => replicasOn(...(side === 'after' ? laterHolders : holders)),
      layout: { isRetiredAndAway: (name) => name === 'retired' },
    },
  });
  const agreement = stub<LayoutAgreement>({
    ensureAgreedLayout: async () => agreed,
    change: async (_options, next) => next(agreed),
  });
  return retireStore(context, agreement, stub<KnownStores>({ idOf: () => 'ap.a' }), wanted, optionsOf());
}

describe('retiring a store', () => {
  it.each<[Partial<typeof LOST>, string]>([
    [{ wanted: 'mars' }, 'has no store "mars"'],
    [{ wanted: 'us' }, 'us-1 can reach it'],
    [{ isLive: true }, 'us-1 can reach it'],
    [{ unreachableFromEu: [] }, 'eu-1 can reach it'],
    [{ holders: ['ap', 'retired'] }, 'has the only replica of keys in shop'],
    [{ laterHolders: ['ap'] }, 'would have the only replica of keys in shop'],
  ])('is rejected with %j', (situation, reason) => expect(retire(situation)).rejects.toThrow(reason));

  it('ignores the last report of a node that is down', async () => {
    expect(await retire({ unreachableFromEu: [], isEuLive: false })).toMatchObject({ version: 2 });
  });

  it('records every id of it that any store knows, and changes nothing the second time', async () => {
    const agreed = await retire();
    expect(agreed.retired).toEqual([{ store: 'ap', since: 2, ids: ['ap.a', 'ap.b', 'ap.c'], retiredAtMs: 50 }]);
    expect(await retire({ agreed })).toEqual(agreed);
  });

  it('works again after it has come back', async () => {
    const agreed = stub<LayoutDefinition>({ version: 3, retired: [{ store: 'ap', returnedAs: 'ap.d' }] });
    expect(await retire({ agreed })).toMatchObject({ retired: [{ since: 4 }] });
  });
});
