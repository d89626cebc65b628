// Under releases up to 0.5.0, a bug in LevelDB could make reads return outdated or removed rows. This file applies the
// corrections that `inspectTables` has computed. A store is then marked as *sound* (`isSound` in its main metadata
// entry, the *head*), and is not inspected again.

import { join } from 'node:path';
import { REPAIRED_METADATA } from '../../../ports/store.ts';
import { CorruptStoreError, isCorruption } from '../corruption/corrupt-file.ts';
import type { Database } from '../database.ts';
import { estimateFlushBytes, FREE_BYTES_TO_OPEN_MIN } from '../directory/disk-space.ts';
import { isKnownFormat, KEY_PREFIX, LEVELDB_FILES_DIRECTORY, RECORD_COUNT_KEY } from '../stored-form.ts';
import { type DiskSpaceCheck, NoRoomForRows } from '../write-rows.ts';
import { type Inspection, inspectTables, type OnProgress, type SnapshotBugFaults } from './inspect-tables.ts';

/** Whether reads were affected: by old versions, removed rows that reappeared ("returned"), or stale index entries. */
function hasVisibleFaults({ outdatedRows, returnedRows, strayIndexEntries }: SnapshotBugFaults): boolean {
  return outdatedRows + returnedRows + strayIndexEntries > 0;
}

/**
 * Repairs the faults that an inspection has found, and then marks the store as sound. Only the
 * affected keys are written, so this needs little disk space.
 * Each write only restores what the store should hold anyway. So a crash partway is harmless: the next startup inspects
 * the store again.
 * @throws NoRoomForRows, or the error of LevelDB
 */
export async function repairStore(
  database: Database,
  inspection: Inspection,
  hasRoomFor: DiskSpaceCheck,
): Promise<void> {
  const { toDelete, toRewrite, bytesToRewrite, records, faults } = inspection;
  const keys = toDelete.length + toRewrite.length;
  // `records` is the true number of rows, and `recordCount` the stored count. If a removed row reappeared and was then
  // overwritten or removed again, a wrong count is its only trace.
  const hadWrongData = hasVisibleFaults(faults) || records !== database.recordCount;
  if (keys > 0 || hadWrongData) {
    const bytes = estimateFlushBytes(keys, bytesToRewrite);
    if (!hasRoomFor(bytes)) throw new NoRoomForRows(bytes + FREE_BYTES_TO_OPEN_MIN);
    const toPut = new Map([[RECORD_COUNT_KEY, String(records)]]);
    // This entry tells the node to discard what it has derived from the wrong rows.
    if (hadWrongData) toPut.set(KEY_PREFIX.metadataEntry + REPAIRED_METADATA, JSON.stringify(faults));
    await database.applyRepairs(toDelete, toPut, toRewrite);
  }
  // Sets `isSound`. A failure is ignored, because a full disk must not keep a sound store from serving reads. The
  // store's next flush also writes the flag.
  await database.markFreeOfSnapshotBug().catch(() => undefined);
}

/**
 * A store that finds corruption leaves a report file for the next startup. Earlier releases also left one, naming no
 * corrupt file, when the bug made a lookup return an outdated row. Returns whether such a report is a false alarm, so
 * that `repairStore` is enough. For that, the bug must explain all that the inspection finds, and the store must not be
 * marked as sound yet. LevelDB is not opened, because its compactions could hide real corruption.
 */
export async function isReportFalseAlarm(directory: string, onProgress: OnProgress | undefined): Promise<boolean> {
  try {
    const { head } = await inspectTables(join(directory, LEVELDB_FILES_DIRECTORY), onProgress);
    return head !== undefined && isKnownFormat(head.format) && !head.isSound;
  } catch (error) {
    if (error instanceof CorruptStoreError || isCorruption(error)) return false;
    throw error;
  }
}
