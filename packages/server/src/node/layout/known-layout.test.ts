import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { KnownLayout } from '@meridian/core/cluster/definitions/known-layout';
import {
  buildLayoutDefinition,
  withStoreRetired,
  withStoreReturned,
} from '@meridian/core/cluster/definitions/layout-definition';
import { describe, expect, it } from 'vitest';
import { layoutOf } from '../cluster.testing.ts';

const EU = 'eu-1' as StoreName;
const LOST = 'eu-1.old' as StoreId;
const BACK = 'eu-1.new' as StoreId;

const first = buildLayoutDefinition(layoutOf({ us: 1, eu: 1, ap: 1 }));
const retired = withStoreRetired(first, EU, [LOST], 7);
const returned = withStoreReturned(retired, BACK) as typeof retired;

describe('a retired store', () => {
  it('is away until it has a new id, also under an id that nobody has seen', () => {
    const layout = new KnownLayout();
    layout.recordSaved(retired);
    for (const id of [LOST, BACK, 'eu-1.other' as StoreId]) expect(layout.isRetired(id)).toBe(true);
    expect(layout.isRetired('us-1.a' as StoreId)).toBe(false);
    expect(layout.isRetiredAndAway(EU)).toBe(true);
    layout.recordSaved(returned);
    expect([LOST, BACK].map((id) => layout.isRetired(id))).toEqual([true, false]);
    expect(layout.isRetiredAndAway(EU)).toBe(false);
    expect(layout.absentRetiredStores()).toEqual([]);
  });

  it('counts as away, and as back again, only once this disk has recorded that', () => {
    const layout = new KnownLayout();
    layout.recordSaved(first);
    layout.learn(retired);
    expect([layout.isRetired(LOST), layout.isRetiredAndAway(EU)]).toEqual([true, false]);
    layout.recordSaved(retired);
    expect(layout.isRetiredAndAway(EU)).toBe(true);
    layout.learn(returned);
    expect([layout.isRetired(BACK), layout.isRetiredAndAway(EU)]).toEqual([true, false]);
    layout.recordSaved(returned);
    expect(layout.isRetired(BACK)).toBe(false);
  });

  it('keeps all its former ids when it is retired again', () => {
    const again = withStoreRetired(returned, EU, [], 8);
    expect(again.retired).toEqual([{ store: EU, since: 4, ids: [LOST, BACK], retiredAtMs: 8 }]);
    expect(withStoreReturned(returned, BACK)).toBeUndefined();
    expect(withStoreReturned(first, BACK)).toBeUndefined();
  });
});

it('the first definition has the version of the file', () => {
  expect(buildLayoutDefinition({ ...layoutOf({ us: 1 }), version: 5 }).version).toBe(5);
});
