// Migrates a store from LMDB, which earlier releases used, to LevelDB. It copies the rows, and then replays the old
// store's write-ahead log. `emptyState` and `buildMemtableFromLog` are also used to open or salvage a store.

import { NO_SEQUENCE, type StoreId } from '@meridian/core/base/ids';
import type { StoreState } from '../../commit-batch.ts';
import type { LegacyLmdbStore } from '../../lmdb/legacy-lmdb-store.ts';
import type { Database } from '../database.ts';
import { applyEntryToState, type LogEntry } from '../log/log-entry.ts';
import { Memtable } from '../memtable/memtable.ts';
import type { MigrationOrigin } from '../stored-form.ts';
import { type DiskSpaceCheck, type LogCheckpoint, RowWriter, writeRows } from '../write-rows.ts';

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

export interface LmdbMigration {
  /** The LMDB store that an earlier release has left. */
  readonly lmdbStore: LegacyLmdbStore;
  /** Identifies the new, empty write-ahead log. It is saved in LevelDB's metadata. */
  readonly log: LogCheckpoint;
  /** Describes the LMDB store. It is saved in LevelDB, so that a later startup notices writes to the old store. */
  readonly origin: MigrationOrigin;
  readonly hasRoomFor: DiskSpaceCheck;
  readonly onProgress: (rowsDone: number, rowsInAll: number) => void;
}

/**
 * Migrates the store of an earlier release to LevelDB, and returns its metadata. The metadata is written last, so after
 * an interrupted migration, the next startup treats the database as empty and starts over.
 * @throws NoRoomForRows, or the error of LevelDB
 */
export async function migrateFromLmdb(
  database: Database,
  { lmdbStore, log, origin, hasRoomFor, onProgress }: LmdbMigration,
): Promise<StoreState> {
  // `entries` are the commits that only the old store's write-ahead log has. `state` is the metadata before them.
  const { recordCount, state, entries } = lmdbStore;
  const writer = new RowWriter(database, hasRoomFor);
  try {
    let rowsDone = 0;
    for (const row of lmdbStore.rows()) {
      rowsDone += 1;
      // LevelDB starts empty, so the row replaces none. `add` returns true if it has written a full batch.
      if (await writer.add({ ...row, replacedSequence: NO_SEQUENCE, replacedRowDeadFromMs: undefined }))
        onProgress(rowsDone, recordCount);
    }
    writer.batch.setMigrationOrigin(origin);
    await writer.write();
  } finally {
    await writer.close();
  }
  const rows = buildMemtableFromLog(entries, state, emptyState(state.id));
  // `true` makes the flush look up in LevelDB which rows the log entries replace.
  await writeRows(database, rows, log, hasRoomFor, true);
  return rows.stateAfter;
}
