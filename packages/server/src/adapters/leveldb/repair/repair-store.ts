import { join } from 'node:path';
import { REPAIRED_METADATA } from '../../../ports/store.ts';
import { CorruptStoreError, isCorruption } from '../corruption/corrupt-file.ts';
import type { Database } from '../database.ts';
import { bytesToWrite, OPEN_BYTES_MIN } from '../directory/disk-space.ts';
import { COUNT_KEY, isKnownFormat, KIND, ROWS_DIRECTORY } from '../stored-form.ts';
import { NoRoomForRows, type RoomCheck } from '../write-rows.ts';
import { type Faults, type Inspection, inspectTables, type OnProgress } from './inspect-tables.ts';

function hasVisibleFaults({ outdatedRows, returnedRows, strayIndexEntries }: Faults): boolean {
  return outdatedRows + returnedRows + strayIndexEntries > 0;
}

/**
 * Puts right what an inspection has found, and then marks the store as sound. Only the affected keys are written, so this needs little room.
 * No write changes what the store should hold, so after a crash the next start simply inspects it again.
 * @throws NoRoomForRows, or what LevelDB fails with
 */
export async function repairStore(database: Database, found: Inspection, hasRoomFor: RoomCheck): Promise<void> {
  const { toDelete, toRewrite, bytesToRewrite, records, faults } = found;
  const keys = toDelete.length + toRewrite.length;
  // A wrong count is all that is left of a returned row that was written or removed again.
  const wasWrong = hasVisibleFaults(faults) || records !== database.records;
  if (keys > 0 || wasWrong) {
    const bytes = bytesToWrite(keys, bytesToRewrite);
    if (!hasRoomFor(bytes)) throw new NoRoomForRows(bytes + OPEN_BYTES_MIN);
    const toPut = new Map([[COUNT_KEY, String(records)]]);
    if (wasWrong) toPut.set(KIND.note + REPAIRED_METADATA, JSON.stringify(faults));
    await database.correct(toDelete, toPut, toRewrite);
  }
  // A full disk must not keep a sound store from serving reads. Its next flush writes the mark too.
  await database.markSound().catch(() => undefined);
}

/**
 * Whether a store that has stopped as damaged, without naming a file, only needs the repair. Earlier releases stopped like that when a lookup
 * found an older row than the index named. LevelDB is not opened, because it could compact real damage out of sight.
 */
export async function needsOnlyRepair(directory: string, onProgress: OnProgress | undefined): Promise<boolean> {
  try {
    const { head } = await inspectTables(join(directory, ROWS_DIRECTORY), onProgress);
    return head !== undefined && isKnownFormat(head.format) && !head.isSound;
  } catch (error) {
    if (error instanceof CorruptStoreError || isCorruption(error)) return false;
    throw error;
  }
}
