import type { RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import { describe, expect, it } from 'vitest';
import type { NodeContext } from '../../store/context.ts';
import type { StoreIdentity } from '../../store/identity/identity.ts';
import { mustRejoin, rejoin } from './rejoining.ts';

const RUNNING: RunningLayout = { epoch: 9, phase: 'announced', before: [], after: [], since: 9 };

/** `lastEpoch`: the one that the store has recorded. `isNew`: whether the layout before did not have the store. */
function joining({ lastEpoch, isNew }: { readonly lastEpoch: number; readonly isNew: boolean }) {
  const notes = new Map([['layout-epoch', String(lastEpoch)]]);
  const store = {
    metadataEntry: (name: string) => notes.get(name),
    setMetadataEntry: (name: string, value: string) => Promise.resolve(void notes.set(name, value)),
  };
  const context = {
    store,
    self: { store: 'us-2' },
    catalog: { layoutChange: { isAddedStore: () => isNew } },
  } as unknown as NodeContext;
  const identity = { takeNewIdAfterRejoin: (note: () => Promise<void>) => void note() };
  return {
    mustRejoin: (hadRows = false) => mustRejoin(context, RUNNING, hadRows),
    rejoin: () => rejoin(context, identity as unknown as StoreIdentity, RUNNING),
  };
}

describe('a store that takes part in a change of the layout', () => {
  it('has outdated claims if it had left the layout, until it has a new id', () => {
    const store = joining({ lastEpoch: 7, isNew: true });
    expect(store.mustRejoin()).toBe(true);
    store.rejoin();
    expect(store.mustRejoin()).toBe(false);
  });

  it('is not trusted if it is added with rows, unless it has got them in this change', () => {
    expect(joining({ lastEpoch: 0, isNew: true }).mustRejoin(true)).toBe(true);
    expect(joining({ lastEpoch: 9, isNew: true }).mustRejoin(true)).toBe(false);
  });

  it('keeps its claims if it was in the layout before, or is new', () => {
    expect(joining({ lastEpoch: 8, isNew: false }).mustRejoin()).toBe(false);
    expect(joining({ lastEpoch: 0, isNew: true }).mustRejoin()).toBe(false);
  });
});
