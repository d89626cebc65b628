import type { StoreId } from '@meridian/core/base/ids';
import { expect, it, vi } from 'vitest';
import { onStore } from '../store.testing.ts';
import { IncompleteStores } from './incomplete-stores.ts';

const [EU, AP] = ['eu.a', 'ap.a'] as [StoreId, StoreId];

it('shares the incomplete stores with the other nodes of a store, and saves only new ones', () =>
  onStore(async ({ store }) => {
    const [one, other] = [new IncompleteStores(store), new IncompleteStores(store)];
    expect(other.ids()).toEqual([]);
    await one.add([EU]);
    expect([EU, AP, undefined].map((id) => other.has(id))).toEqual([true, false, false]);
    const update = vi.spyOn(store, 'update');
    await other.add([EU]);
    expect(update).not.toHaveBeenCalled();
    await other.add([EU, AP]);
    expect(one.ids()).toEqual([EU, AP]);
  }));
