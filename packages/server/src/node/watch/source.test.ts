import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it, vi } from 'vitest';
import { codeOf } from '../cluster.testing.ts';
import { WATCH_LIMITS } from '../runtime/limits.ts';
import { Sleeps } from '../runtime/sleeps.ts';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import type { PageRequest } from './page.ts';
import { WatchSource } from './source.ts';

const USUAL = { sequence: 1, timeMs: 100, removed: {}, mayVote: true, isSameDisk: true, isDropped: false };

it.each([
  ['goes on if it has seen all that was removed', { removed: { upTo: 1, expiredUpToMs: 99 } }, null],
  ['is reset if it has missed a removed delete', { removed: { upTo: 2 } }, 'removed'],
  ['is reset if it has missed a removed expiry', { removed: { expiredUpToMs: 100 } }, 'removed'],
  ['is reset if a register has gone unseen', { removed: { unshownAtMs: 50 } }, 'removed'],
  ['is reset after a removal by a wrong clock', { removed: { expiredUpToMs: 9_000 } }, 'removed'],
  ['goes on if its time is a little ahead', { timeMs: 5_200 }, null],
  ['is reset if its time is far ahead', { timeMs: 5_201 }, 'clock'],
  ['is reset if the disk has gone back', { sequence: 3 }, 'disk'],
  ['gets nothing from a store that may not vote', { mayVote: false }, 'REPLICA_UNAVAILABLE'],
  ['gets nothing from another disk', { isSameDisk: false }, 'REPLICA_UNAVAILABLE'],
  ['gets nothing of a dropped namespace', { isDropped: true }, 'REPLICA_UNAVAILABLE'],
])('a watcher %s', (_title, changes, expected) =>
  onStore(async ({ store, clock }) => {
    const { sequence, timeMs, removed, mayVote, isSameDisk, isDropped } = { ...USUAL, ...changes };
    for (const key of 'ab') await putRow(store, storedKey(key), encodeRecord(record([sibling(dot('us.a', 1))])));
    const context = stub<ConstructorParameters<typeof WatchSource>[0]>({
      status: { mayVote },
      clusterClock: { wallMs: () => 200 },
      catalog: { byId: () => (isDropped ? 'dropped' : { mode: 'eventual' }), layout: { epoch: 0 } },
      localStore: { removalSummaryOf: () => removed, blindDeletes: { has: () => false } },
      peers: { otherStores: () => [], nodesSharingOwnStore: () => [] },
    });
    const source = new WatchSource(
      { ...context, store, clock, sleeps: new Sleeps(clock) },
      stub({ watermarkFor: vi.fn() }),
      stub({}),
      stub({}),
      WATCH_LIMITS,
    );
    const request = stub<PageRequest>({
      namespace: namespaceIdFor('default', 1),
      store: isSameDisk ? store.id : 'us-1.other',
      keys: { scopes: [], has: () => true },
      from: { sequence, timeMs, expiredUpTo: 0, untracedRemovalTimeSum: 0, initialScanFrom: null },
      waitMs: 0,
    });
    const page = source.readPage(request);
    expect(
      await page.then(
        ({ reset }) => reset,
        () => codeOf(page),
      ),
    ).toBe(expected);
  }),
);
