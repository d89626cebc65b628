// Migrates a store from LMDB, which earlier releases used, to LevelDB. It copies the rows, and then replays the old
// store's write-ahead log.

import { NO_SEQUENCE } from '@meridian/core/base/ids';
import type { LegacyLmdbStore } from '../../lmdb/legacy-lmdb-store.ts';
import type { Database } from '../database.ts';
import { buildMemtableFromLog, emptyState } from '../log/replay.ts';
import type { MigrationOrigin } from '../stored-form.ts';
import { type DiskSpaceCheck, type LogCheckpoint, RowWriter, writeRows } from '../write-rows.ts';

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
 * Migrates the store of an earlier release to LevelDB. The metadata is written last, so after
 * an interrupted migration, the next startup treats the database as empty and starts over.
 * @throws NoRoomForRows, or the error of LevelDB
 */
export async function migrateFromLmdb(
  database: Database,
  { lmdbStore, log, origin, hasRoomFor, onProgress }: LmdbMigration,
): Promise<void> {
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
}
