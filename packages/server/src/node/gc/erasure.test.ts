import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it } from 'vitest';
import { putRow, SILENT_LOG, storedKey, stub } from '../store/context.testing.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
import { Erasure } from './erasure.ts';

/** An erasure at a store whose garbage collection removes nothing, and whose files cannot be rewritten. */
function erasureAt(
  { store, clock }: StoreAlone,
  isPeerLive = true,
  eraseNow = (): Promise<void> => Promise.reject(new Error('no room')),
  isChanging = false,
) {
  const retention = { isSuspended: false };
  const erasure = new Erasure(
    stub({
      store,
      incompleteStores: { ids: () => [] },
      clock,
      clusterClock: clock,
      lifecycle: {},
      log: SILENT_LOG,
      peers: { isStoreLive: () => isPeerLive, otherStores: () => [] },
      catalog: { layout: { isChanging }, all: () => [], droppedNamespaceIds: () => [], restorable: () => [] },
    }),
    stub({
      retention,
      collector: { metrics: () => ({ waitingFor: [{ store: 'eu' }] }) },
      markerSweep: { trackCurrentBacklog: () => () => true },
      chosenFlags: { trackCurrentBacklog: () => () => true },
      purge: {},
      leftoverBytes: { eraseNow },
    }),
  );
  return { erasure, retention: retention };
}

describe('an erasure', () => {
  it.each([
    ['remove', null],
    ['erase', 'no room'],
  ] as const)('rewrites files only in its last step, and reports a failure: %s', (step, problem) =>
    onStore(async (alone) => {
      const { erasure } = erasureAt(alone);
      await erasure.begin(step);
      await alone.time.sleep(1_000);
      expect(erasure.status()).toMatchObject({ phase: 'ended', waitingFor: [], problem });
    }),
  );

  it('fails while the layout changes, and names the older copies that the store keeps', () =>
    onStore(async (alone) => {
      Object.assign(alone.store, { olderCopies: async () => ['leveldb-damaged'] });
      const { erasure } = erasureAt(alone, true, async () => {}, true);
      await erasure.begin('erase');
      await alone.time.sleep(1_000);
      expect(erasure.status().problem).toMatch(/^the layout is changing; .*: leveldb-damaged$/);
    }));

  it.each([
    [70_000, true],
    [12_000, false],
  ])('gives up after %i ms if the store that it waits for is live: %s', (waitMs, isLive) =>
    onStore(async (alone) => {
      await putRow(alone.store, storedKey('a'), encodeRecord(record([sibling(dot('us.a', 1), 1, { body: null })])));
      const { erasure, retention } = erasureAt(alone, isLive);
      await erasure.begin('remove');
      await alone.time.sleep(waitMs);
      expect([erasure.status().phase, retention.isSuspended]).toEqual(['removing', true]);
      await alone.time.sleep(2_000);
      expect([erasure.status(), retention.isSuspended]).toMatchObject([
        { phase: 'ended', keysLeft: 1, waitingFor: ['eu'] },
        false,
      ]);
    }),
  );

  it.each([
    [-1, 0],
    [60_000, 1],
  ])('leaves a key that expires in %i ms with %i ledger entries', (leftMs, entries) =>
    onStore(async (alone) => {
      const { store, clock, time } = alone;
      const lost = { sibling: sibling(dot('eu.a', 1)), hiddenAtMs: 1, keepUntilMs: clock.wallMs() + 99_000 };
      await putRow(
        store,
        storedKey('a'),
        encodeRecord(record([sibling(dot('us.a', 1), 2, { expiresAtMs: clock.wallMs() + leftMs })], [lost])),
      );
      await erasureAt(alone).erasure.begin('remove');
      await time.sleep(1_000);
      expect(decodeRecord((await store.get(storedKey('a')))!).ledger).toHaveLength(entries);
    }),
  );
});
