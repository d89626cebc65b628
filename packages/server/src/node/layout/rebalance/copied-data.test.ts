import { expect, it } from 'vitest';
import type { Peer } from '../../cluster/peer.ts';
import { layoutOf } from '../../cluster.testing.ts';
import { stub } from '../../store/context.testing.ts';
import { onStore } from '../../store/store.testing.ts';
import { copiedByAll, copiedHere, countKeysLeftToCopy, recordBootstrapProgress } from './copied-data.ts';

it('the progress of a change counts each store once, never falls, and begins anew with the next change', () =>
  onStore(async ({ store }) => {
    const sizeOf = (keys: number) => ({ keys, bytes: 10 * keys });
    const running = { phase: 'copying', since: 1, before: layoutOf({ us: 1 }).regions, planned: sizeOf(100) };
    const others = [20, 15].map((keys) => stub<Peer>({ storeName: 'shared', copied: sizeOf(keys) }));
    const holding = (keys: number, name = 'new'): Parameters<typeof copiedByAll>[0] => ({
      store,
      self: stub({ store: name }),
      peers: stub({ all: () => others.values() }),
      storeChunks: stub({ usage: () => sizeOf(keys) }),
      catalog: stub({ retainedNamespaces: () => [{}], layout: { storedRowCount: 0, latest: { running } } }),
    });
    for (const context of [holding(50, 'us-1'), holding(5), holding(2)]) await recordBootstrapProgress(context);
    expect([copiedByAll(holding(0)), countKeysLeftToCopy(holding(0))]).toEqual([sizeOf(25), 75]);
    await recordBootstrapProgress(holding(90));
    expect(countKeysLeftToCopy(holding(0))).toBe(0);
    running.since = 8;
    expect(copiedHere(holding(0))).toEqual(sizeOf(0));
    running.phase = 'switched';
    expect(countKeysLeftToCopy(holding(0))).toBe(0);
  }));
