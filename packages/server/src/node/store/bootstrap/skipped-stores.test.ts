import type { Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import type { Store } from '../../../ports/store.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { stub } from '../context.testing.ts';
import { SkippedStores } from './skipped-stores.ts';

const UNRELATED = 'us-2' as StoreName;
const REPLICA = 'eu-1' as StoreName;
const OF_KEYS = ['us-1', REPLICA];

function afterSkipping(names: readonly StoreName[], { store = {}, catalog = {} } = {}) {
  const replicaListsIncluding = () => [OF_KEYS.map((name) => ({ store: name }))];
  const skipped = new SkippedStores(
    stub<Store>({ id: 'us-1.new', ...store }),
    stub<Catalog>({ layout: { hasRetiredStores: false }, replicaListsIncluding, ...catalog }),
  );
  skipped.reset(names);
  return skipped;
}

it('counts a skipped store as unrelated if it shares only the namespace definitions', () => {
  expect(afterSkipping([UNRELATED]).shareNoKeysWithThisStore).toBe(true);
});

it.each([
  ['no store was skipped', [], {}],
  ['one of the skipped stores shares keys', [UNRELATED, REPLICA], {}],
  ['keys are moving to a new layout', [UNRELATED], { catalog: { layoutChange: {} } }],
  ['a store is retired', [UNRELATED], { catalog: { layout: { hasRetiredStores: true } } }],
  ['the store is a database, which can lose commits without a restart', [UNRELATED], { store: { shared: {} } }],
])('does not excuse missing writes if %s', (_when, names, situation) => {
  expect(afterSkipping(names, situation).shareNoKeysWithThisStore).toBe(false);
});

it('does not excuse missing writes once the skipped store has reported none', () => {
  const skipped = afterSkipping([UNRELATED]);
  skipped.forget(UNRELATED);
  expect(skipped.shareNoKeysWithThisStore).toBe(false);
});

it.each([
  [UNRELATED, ['us-1.old']],
  [REPLICA, []],
])('after skipping %s, inherits the claims about %j', async (name, inherited) => {
  const update = vi.fn();
  const claims = new Map(['us-1.old', 'us-1.new', 'eu-1.a'].map((id) => [id as StoreId, 5 as Sequence]));
  await afterSkipping([name], { store: { update } }).inheritClaims(claims);
  expect([...update.mock.lastCall![1]({ position: () => undefined }).positions.keys()]).toEqual(inherited);
});
