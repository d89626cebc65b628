import type { NamespaceId, StoreId } from '@meridian/core/base/ids';
import { VERBS } from '@meridian/core/cluster/access/grants';
import type { AccessDefinition } from '@meridian/core/cluster/definitions/access-definition';
import { findRetirement, type LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import {
  DEFAULT_DEFINITION,
  type Definition,
  type HiddenNamespace,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { PHASE_RULES } from '@meridian/core/cluster/placement/layout-phases';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import { KnownDefinitions } from '@meridian/server/node/store/catalog/known-definitions';
import { encodeDefinition } from '@meridian/server/node/store/catalog/stored-definition';
import { stub } from '@meridian/server/node/store/context.testing';
import { expect, it } from 'vitest';
import { complete, expectText, textOf } from './fixtures.ts';

const SHOP = 'shop.1' as NamespaceId;

/** The fixtures `resident-namespace` and `redis-databases` have these fields. */
type WithoutResidency<Fields> = Omit<Fields, 'residency' | 'residencyChangedAtMs' | 'databaseOf' | 'databases'>;

function catalogWith(key: string, fixture: string): KnownDefinitions {
  const catalog = new KnownDefinitions(xxh3Hashes);
  catalog.learn(key, stub({ siblings: [{ dot: { sequence: 1 }, body: Buffer.from(textOf(fixture)) }] }));
  return catalog;
}

it('a namespace with a restorable predecessor is read and written', () => {
  const settings = {
    placement: { eu: 2 },
    movingFrom: 'all',
    defaultTtlSeconds: 60,
    ledgerKeepSeconds: 3600,
    quotaBytes: 4096,
    keepDeletedSeconds: 90,
    atomicOnly: true,
    versionBase: 900,
  } as const;
  const live = { ...settings, mode: 'strong', conflict: 'lww', partitionBy: 'tag', localReads: 'home' } as const;
  const drop = { droppedAtMs: 1000, keptUntilMs: 2000, isFilling: true };
  const former = { mode: 'eventual', conflict: 'siblings', partitionBy: 'namespace', localReads: ['eu'] } as const;
  const kept = [{ ...settings, ...former, ...drop, generation: 1 }];
  const definition = complete<
    WithoutResidency<Omit<Definition, 'kept'>> & { kept: WithoutResidency<HiddenNamespace>[] }
  >({ ...live, generation: 2, isDropped: false, lastGeneration: 3, kept });
  // Releases up to 0.11.0 also wrote `formerIds`, which is ignored.
  const written = JSON.parse(textOf('namespace'), (name, value) => (name === 'formerIds' ? undefined : value));
  expect(JSON.parse(Buffer.from(encodeDefinition(definition)).toString())).toEqual(written);

  const catalog = catalogWith('shop', 'namespace');
  // Only the layout says whether a namespace is moving.
  expect(catalog.get('shop')).toEqual({ ...live, id: 'shop.2', name: 'shop', movingFrom: undefined });
  expect(catalog.restorable()).toEqual([{ id: SHOP, name: 'shop', ...drop }]);
  expect(catalog.droppedNamespaceIds()).toEqual(['shop.3']);
});

it('a namespace with a residency is read and written', () => {
  const resident = { placement: { eu: 1 }, residency: ['eu', 'ch'], residencyChangedAtMs: 1000 };
  expectText(encodeDefinition({ ...DEFAULT_DEFINITION, ...resident } satisfies Definition), 'resident-namespace');
  expect(catalogWith('shop', 'resident-namespace').get('shop')).toMatchObject(resident);
});

it('the links of Redis databases are read and written', () => {
  const links = { databaseOf: null, databases: { ownerId: 'shop-2.1' as NamespaceId, numbers: [1, 3] } };
  expectText(encodeDefinition({ ...DEFAULT_DEFINITION, ...links } satisfies Definition), 'redis-databases');
  expect(catalogWith('shop-2', 'redis-databases').get('shop-2')).toMatchObject(links);
  expectText(encodeDefinition({ ...DEFAULT_DEFINITION, databaseOf: SHOP } satisfies Definition), 'redis-database');
  expect(catalogWith('shop-1', 'redis-database').get('shop-1')).toMatchObject({ databaseOf: SHOP });
});

it('a layout in the middle of a change is read and written', () => {
  const store = { name: 'eu-1', region: 'eu', capacity: 2, correction: 1.5, joined: 3, zone: 'a' };
  const region = {
    name: 'eu',
    stores: [store],
    formerStores: [{ ...store, name: 'eu-0', joined: 1, left: 3 }],
    nonVoters: ['eu-1'],
  };
  const nodes = [{ name: 'eu-1', region: 'eu', store: 'eu-1', http: 'eu-1:7000', peer: 'eu-1:7001' }];
  const layout = complete<LayoutDefinition>({
    version: 7,
    phase: 'stable',
    lossesAcceptedBelow: 900,
    clusterId: 'c1',
    wantsBalancedVoters: true,
    regions: [region],
    retired: [{ store: 'us-1', since: 5, ids: ['us-1.a'], retiredAtMs: 1000, returnedAs: 'us-1.b' }],
    running: {
      epoch: 4,
      phase: 'copying',
      since: 3,
      isPaused: true,
      isCancelled: true,
      reason: 'full',
      planned: { keys: 10, bytes: 200 },
      placements: { before: { [SHOP]: 'all' }, after: { [SHOP]: { eu: 1 } } },
      before: [],
      after: [{ ...region, latitude: 50, longitude: 8, nodes }],
    },
  });
  expectText(encodeDefinition(layout), 'layout');
  expectText(JSON.stringify(Object.keys(PHASE_RULES)), 'layout-phases');

  const known = catalogWith('_layout', 'layout').layout;
  expect(known.latest).toEqual(layout);
  expect([known.epoch, known.isChanging]).toEqual([4, true]);
  const retired = ['us-1.a', 'us-1.b'].filter((id) => findRetirement(known.latest, id as StoreId));
  expect(retired).toEqual(['us-1.a']);
});

it('tokens and roles are read and written', () => {
  const access = complete<AccessDefinition>({
    tokens: [{ id: 't1', name: 'app', sha256: 'ab12', roles: ['shopper'], expiresAtMs: 1000 }],
    roles: [{ name: 'shopper', grants: [{ verbs: VERBS, namespace: 'shop', prefix: 'cart:' }] }],
    revoked: ['t0'],
  });
  expectText(encodeDefinition(access), 'access');
  expect(catalogWith('_access', 'access').access).toEqual(access);
});
