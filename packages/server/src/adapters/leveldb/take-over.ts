import { NO_SEQUENCE, type StoreId } from '@meridian/core/ids';
import type { StoreState } from '../commit-batch.ts';
import type { ReleasedStore } from '../lmdb/released-store.ts';
import type { Database } from './database.ts';
import { type LogEntry, stateAfter } from './log-entry.ts';
import { PendingRows } from './pending-rows.ts';
import type { Origin } from './stored-form.ts';
import { type LogMark, type RoomCheck, RowWriter, writeRows } from './write-rows.ts';

export function emptyState(id: StoreId): StoreState {
  return { id, sequence: NO_SEQUENCE, positions: new Map(), notes: new Map() };
}

/** The rows of log entries that LevelDB may lack. `state` is that before them. What they replace is read when they are written. */
export function rowsOf(entries: readonly LogEntry[], state: StoreState, from = state): PendingRows {
  const rows = new PendingRows(from);
  rows.take({ rows: [], removed: [], after: state });
  for (const entry of entries)
    rows.take({
      rows: entry.rows.map((row) => ({ ...row, replaced: undefined })),
      removed: entry.removed.map((key) => ({ key, replaced: undefined })),
      after: stateAfter(rows.after, entry),
    });
  return rows;
}

export interface TakeOver {
  readonly released: ReleasedStore;
  readonly log: LogMark;
  readonly origin: Origin;
  readonly hasRoomFor: RoomCheck;
  readonly onProgress: (rowsDone: number, rowsInAll: number) => void;
}

/**
 * Copies the rows of a store that an earlier release has written. The state comes last, so a copy that was cut off counts as none. Returns the
 * state.
 * @throws NoRoomForRows, or what LevelDB failed with
 */
export async function takeOver(
  database: Database,
  { released, log, origin, hasRoomFor, onProgress }: TakeOver,
): Promise<StoreState> {
  const { records, state, entries } = released;
  const writer = new RowWriter(database, hasRoomFor);
  try {
    let done = 0;
    for (const row of released.rows()) {
      done += 1;
      if (await writer.add({ ...row, replaces: NO_SEQUENCE, replacesDeadFromMs: undefined })) onProgress(done, records);
    }
    writer.batch.setOrigin(origin);
    await writer.write();
  } finally {
    await writer.close();
  }
  const rows = rowsOf(entries, state, emptyState(state.id));
  await writeRows(database, rows, log, hasRoomFor, true);
  return rows.after;
}
