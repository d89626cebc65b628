import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { describe, expect, it } from 'vitest';
import type { StoredRow } from '../../ports/store.ts';
import { manualClock, SILENT_LOG, storedKey, stub } from '../store/context.testing.ts';
import { RowRetention } from './row-retention.ts';

const HOUR_MS = 3_600_000;
const rowOf = (sequence: number, expiresAtMs: number | null = null) =>
  stub<StoredRow>({
    key: storedKey('a'),
    sequence,
    record: encodeRecord(record([sibling(dot('us.a', 1), 1, expiresAtMs === null ? { body: null } : { expiresAtMs })])),
  });

/** A store that has its first row at time 0, in a namespace that keeps deleted keys for an hour. */
function scene() {
  const [clock, notes, namespace] = [manualClock(), new Map<string, string>(), { keepDeletedSeconds: 3_600 }];
  const store = {
    sequence: 1,
    metadataEntry: (name: string) => notes.get(name),
    setMetadataEntry: async (name: string, text: string) => void notes.set(name, text),
  };
  const [disk, catalog] = [{ isFull: false }, { retainedNamespaces: () => [namespace], byId: () => namespace }];
  const status = statusWith(() => (disk.isFull ? { lastWrite: 'no-room' } : {}));
  const start = () => {
    const kept = new RowRetention(stub({ clock, clusterClock: clock, store, status, catalog, log: SILENT_LOG }), 0);
    kept.sampleSequence();
    return kept;
  };
  return { clock, store, disk, start, kept: start() };
}

describe('a dead row that is kept for watchers', () => {
  it.each([
    ['its arrival', rowOf(1), HOUR_MS],
    ['its expiry', rowOf(1, 500), HOUR_MS + 500],
  ])('stays for its time after %s, through a restart', (_name, row, untilMs) => {
    const { clock, start } = scene();
    clock.nowMs = untilMs - 1;
    const kept = start();
    const wait = kept.remainingRetention([row]);
    expect([kept.isRetained(row), wait.isOver()]).toEqual([true, false]);
    clock.nowMs = untilMs;
    expect([kept.isRetained(row), wait.isOver(), kept.isRetained(rowOf(2))]).toEqual([false, true, true]);
  });

  it('goes at once if the disk is full', () => {
    const { kept, disk } = scene();
    disk.isFull = true;
    expect(kept.isRetained(rowOf(1))).toBe(false);
  });

  it('is not taken for an older row that had its sequence before the database was restored', () => {
    const { kept, clock, store } = scene();
    [store.sequence, clock.nowMs] = [0, HOUR_MS];
    kept.sampleSequence();
    expect(kept.isRetained(rowOf(1))).toBe(true);
  });
});
