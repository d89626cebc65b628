import { recordKey } from '@meridian/core/base/ids';
import { buildLayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { DEFAULT_DEFINITION, namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { layoutOf } from '../../node/cluster.testing.ts';
import { stub } from '../../node/store/context.testing.ts';
import { HashRingCache, ReplicaMap } from './replica-map.ts';
import type { StoreCopy } from './store-copy.ts';

const [SHOP, rings] = [namespaceIdFor('shop', 1), new HashRingCache()];
const mapOf = (layout: object, ...stores: string[]) =>
  new ReplicaMap(
    SHOP,
    DEFAULT_DEFINITION,
    stores.map((store) => stub<StoreCopy>({ point: { store }, layout, isComplete: true })),
    undefined,
    rings,
  );

it.each([
  ['copying', false, ['us-1']],
  ['both', false, ['us-1', 'eu-1']],
  ['switched', false, ['us-1', 'eu-1']],
  ['switched', true, ['eu-1']],
  ['cleaning', false, ['eu-1']],
  ['stable', false, ['eu-1']],
])(
  'in the phase %s of a move from us to eu (going back: %s), the copies of %j have a key',
  (phase, isCancelled, stores) => {
    const { regions } = buildLayoutDefinition(layoutOf({ us: 1, eu: 1 }));
    const placements = { before: { [SHOP]: { us: 1 } }, after: { [SHOP]: { eu: 1 } } };
    const running = { phase, isCancelled, before: regions, after: regions, placements };
    const replicas = mapOf({ regions, running }, 'us-1', 'eu-1').replicasOf(recordKey(SHOP, 'a'));
    expect([...replicas.keys()].map(({ point }) => point.store)).toEqual(stores);
  },
);

it('needs the copies of all stores that share the keys of a region', () => {
  const layout = buildLayoutDefinition(layoutOf({ us: 2 }));
  const maps = [mapOf(layout, 'us-1'), mapOf(layout, 'us-2'), mapOf(layout, 'us-1', 'us-2')] as const;
  expect(maps.map(({ hasEveryKey }) => hasEveryKey)).toEqual([false, false, true]);
  expect(new Set(Array.from('abcdefgh', (key) => maps[0].replicasOf(recordKey(SHOP, key)).size))).toEqual(
    new Set([0, 1]),
  );
});
