// Turns the entries of a write-ahead log back into rows and metadata.

import { NO_SEQUENCE, type StoreId } from '@meridian/core/base/ids';
import type { StoreState } from '../../commit-batch.ts';
import { Memtable } from '../memtable/memtable.ts';
import { applyEntryToState, type LogEntry } from './log-entry.ts';

/** The metadata of a store without commits. */
export function emptyState(id: StoreId): StoreState {
  return { id, sequence: NO_SEQUENCE, positions: new Map(), notes: new Map() };
}

/**
 * Builds a memtable from log entries, so that flushing it replays them into LevelDB. The log does not record which rows
 * the entries replaced, so the flush must look those rows up.
 *
 * `state` is the store's metadata before the entries. A flush writes only what differs from the metadata already in
 * LevelDB, `stateInLevelDb`. That is the same as `state`, except in a migration, where LevelDB has no metadata yet.
 */
export function buildMemtableFromLog(
  entries: readonly LogEntry[],
  state: StoreState,
  stateInLevelDb = state,
): Memtable {
  const rows = new Memtable(stateInLevelDb);
  // This empty commit makes the flush include the difference between `stateInLevelDb` and `state`.
  rows.addCommit({ rows: [], removed: [], after: state });
  for (const entry of entries)
    rows.addCommit({
      rows: entry.rows.map((row) => ({ ...row, replaced: undefined })),
      removed: entry.removed.map((key) => ({ key, replaced: undefined })),
      after: applyEntryToState(rows.stateAfter, entry),
    });
  return rows;
}
