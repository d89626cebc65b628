import type { Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { record, vector } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it } from 'vitest';
import { REPAIRED_METADATA, type Store } from '../../../ports/store.ts';
import { recordSourceBootstrapState, resetStreamCursor, wasReadWhileBootstrapping } from '../bootstrap/sources.ts';
import { deleteSavedChunks, loadSavedChunks, saveChunks } from '../chunks/saved-chunks.ts';
import { loadSavedSizes, saveSizes } from '../chunks/saved-sizes.ts';
import { putRow, storedKey } from '../context.testing.ts';
import { onStore } from '../store.testing.ts';
import { PENDING_COMPARISONS_ENTRY, parsePendingComparisons, scheduleComparisons } from './comparison-schedule.ts';
import { clearStartSequence, readStartSequence, recordStartSequence } from './disk-metadata.ts';
import { encodeExpiryPromiseEntry, readExpiryPromise } from './expiry-promise-entry.ts';
import { layoutProgress, recordEpoch, recordEpochDone } from './layout-metadata.ts';
import { updateStreamPositions } from './positions.ts';
import { entriesToRaiseFloor } from './register-floors.ts';
import { RemovedSummaries, summarizeRemovedRows } from './removed-summaries.ts';

const ID = namespaceIdFor('default', 1);
const viewOf = (notes: Iterable<readonly [string, string]>) => ({
  metadataEntry: (name: string) => new Map(notes).get(name),
});

describe('a store remembers', () => {
  it.each([
    ['it is known to be up to date', clearStartSequence],
    ['it has a new id', (store: Store) => store.renewId()],
  ])('where it has started, until %s', (_name, end) =>
    onStore(async ({ store }) => {
      await recordStartSequence(store, store.sequence);
      await putRow(store, storedKey('a'), encodeRecord(record([])));
      expect(readStartSequence(store)).toBe(0);
      await end(store);
      expect(readStartSequence(store)).toBe(1);
    }),
  );

  it('which phase of a layout it has done, and a node reports that only of the phase that it follows', () =>
    onStore(async ({ store }) => {
      await recordEpoch(store, 2);
      expect(layoutProgress(store, 2).isDone).toBe(false);
      await recordEpochDone(store, 2);
      expect([1, 2, 3].map((known) => layoutProgress(store, known))).toEqual([
        { epoch: 1, isDone: false },
        { epoch: 2, isDone: true },
        { epoch: 2, isDone: false },
      ]);
    }));

  it('all comparisons that are scheduled at the same time', () =>
    onStore(async ({ store }) => {
      await Promise.all(['eu', 'ap'].map((name) => scheduleComparisons(store, [name as StoreName])));
      expect(parsePendingComparisons(store.metadataEntry(PENDING_COMPARISONS_ENTRY))).toEqual({
        pending: new Set(['eu', 'ap']),
        scheduleCount: 2,
      });
    }));

  it('that it has read a store that was not bootstrapped, until it reads that one from the beginning', () =>
    onStore(async ({ store }) => {
      const [id, sequence] = ['eu.a' as StoreId, 5 as Sequence];
      await recordSourceBootstrapState(store, id, false);
      await updateStreamPositions(store, () => [[id, { cursor: sequence, applied: sequence, isFilled: false }]]);
      await recordSourceBootstrapState(store, id, true);
      expect([wasReadWhileBootstrapping(store, id), wasReadWhileBootstrapping(store, 'eu.b' as StoreId)]).toEqual([
        true,
        false,
      ]);
      await resetStreamCursor(store, id);
      await recordSourceBootstrapState(store, id, true);
      expect([wasReadWhileBootstrapping(store, id), store.positions.get(id)]).toMatchObject([
        false,
        { cursor: 0, applied: 5 },
      ]);
    }));

  it.each([
    [900, 900],
    [899, 200],
  ])('all that it has removed, but no expiry that lies ahead: at %i, that of %i', (nowMs, expiredUpToMs) => {
    const row = (store: string, sequence: number, expiredAtMs: number) => ({
      key: storedKey('a'),
      sequence: sequence as Sequence,
      vector: vector({ [store]: 1 }),
      expiredAtMs,
    });
    const notes = new RemovedSummaries();
    const first = notes.entriesAfterRemoval(
      viewOf([]),
      summarizeRemovedRows([{ ...row('a', 9, 900), unshownAtMs: 7 }, row('b', 1, 100)]),
    );
    const second = notes.entriesAfterRemoval(viewOf(first), summarizeRemovedRows([row('c', 2, 200)]), nowMs);
    expect(notes.forNamespace(viewOf(second), ID)).toEqual({
      upTo: 9,
      seen: vector({ a: 1, b: 1, c: 1 }),
      expiredUpToMs,
      unshownAtMs: 7,
    });
  });

  it.each([
    [6, 1, ['6 5']],
    [1, 6, ['5 6']],
    [5, 5, []],
  ])('a floor that never falls, after round %i and version %i', (round, version, texts) => {
    const view = viewOf(entriesToRaiseFloor(viewOf([]), ID, { round: 5, version: 5 }));
    expect(entriesToRaiseFloor(view, ID, { round, version }).map(([, text]) => text)).toEqual(texts);
  });

  it('what it has promised while its clock was ahead', () => {
    const promise = { pastMs: 1, ahead: { pastMs: 2, seen: vector({ a: 3 }) } };
    expect(readExpiryPromise(viewOf(encodeExpiryPromiseEntry(promise)))).toEqual(promise);
  });

  it('the sizes of namespaces that are not empty, and writes them only if they have changed', () =>
    onStore(async ({ store }) => {
      const sizes = new Map([[ID, { keys: 1, bytes: 2 }]]);
      await saveSizes(store, new Map([...sizes, [namespaceIdFor('empty', 1), { keys: 0, bytes: 0 }]]));
      store.setMetadataEntry = () => Promise.reject(new Error('a needless write'));
      await saveSizes(store, sizes);
      expect(loadSavedSizes(store)).toEqual(sizes);
    }));

  it.each([
    ['it is told to forget them', deleteSavedChunks],
    ['it is repaired', (store: Store) => store.setMetadataEntry(REPAIRED_METADATA, '{}')],
  ])('its digests until %s', (_name, end) =>
    onStore(async ({ store }) => {
      await saveChunks(store, [{ id: ID, rules: '', holders: [], chunks: [] }]);
      expect(loadSavedChunks(store).size).toBe(1);
      await end(store);
      expect(loadSavedChunks(store).size).toBe(0);
    }),
  );
});
