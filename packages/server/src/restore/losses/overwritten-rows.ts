import { type NamespaceId, type RecordKey, storeNameOf } from '@meridian/core/base/ids';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { descends } from '@meridian/core/record/causality/version-vector';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { isReadable } from '@meridian/core/replication/stored-record';
import type { Segment } from '../../node/backup/listing.ts';
import { type Backup, BackupTargetError } from '../../ports/backup-target.ts';
import type { MergedRows } from '../merge/merged-rows.ts';
import { RowTable } from '../merge/row-table.ts';
import { readSegments } from '../points/read-segments.ts';
import { type KnownLoss, lossMayAffect, mayHaveLostMajority, withIntentApplied } from './lost-disks.ts';

// Warns of writes that were lost with their disks, and whose keys have since been written again. The restore keeps the
// newer value, but the operator must learn that it may have been written without knowledge of the lost one.
//
// Example: a lost disk's backup has K=1, and the restore point has K=2. If K=1 had reached a surviving disk, it was
// replaced in the normal way. Otherwise it was lost. K's current row does not show which happened. So this file:
// 1. collects the candidates: the lost disks' rows whose keys were written again;
// 2. discards each candidate whose write is in the backup files (*segments*) of another disk;
// 3. reports the remaining candidates.
//
// Strong keys are dated by `loss.mark`, the time of the loss's detection as a version number. All writes from before
// the loss have lower versions, so a version above the mark was written afterwards.

interface Source {
  readonly backup: Backup;
  readonly segments: readonly Segment[];
  readonly scratchDirectory: string;
}

/**
 * Adds a warning to `rows.risks` for each overwritten lost write, and changes no row.
 * @param rows the merged backups of all stores at the restore point
 * @param lost the merged last backups of the lost disks
 */
export async function flagOverwrittenLostWrites(
  { backup, segments, scratchDirectory }: Source,
  rows: MergedRows,
  lost: MergedRows,
  loss: KnownLoss,
): Promise<void> {
  const ids = (await rows.namespaces()).map(({ id }) => id).filter((id) => lossMayAffect(loss, id));
  // The candidates, in a temporary table on disk.
  const unreplicatedRows = await RowTable.open(scratchDirectory);
  try {
    let count = 0;
    for (const id of ids)
      for await (const page of overwrittenPages(id, rows, lost, loss)) {
        await unreplicatedRows.replace(page);
        count += page.size;
      }
    for (const storeSegments of segmentsAround(loss, lost, segments))
      if (count > 0) count -= await dropReplicated(unreplicatedRows, backup, storeSegments, loss);
    // Each warning names the lost disks. `lost.copies` may include disks that replaced them, so the narrower list in
    // `historyBreaks` is preferred where there is one.
    for (const id of ids) {
      for await (const page of unreplicatedRows.pages(id))
        for (const [key] of page)
          rows.flagRisk('overwritten-since-loss', key, rows.historyBreaks.get(id)?.disks ?? lost.copies);
      // The lost writes are not restored, so this risk only warns, and does not fail the restore.
      rows.risks.markWritesOmitted(id, 'overwritten-since-loss');
    }
  } finally {
    await unreplicatedRows.close();
  }
}

/** Yields the candidates of one namespace, a page at a time. */
async function* overwrittenPages(
  id: NamespaceId,
  rows: MergedRows,
  lost: MergedRows,
  loss: KnownLoss,
): AsyncGenerator<ReadonlyMap<RecordKey, Uint8Array>> {
  const replicas = await rows.replicaMap(id, lost.copies);
  for await (const page of lost.table.pages(id)) {
    const found = await rows.table.get(page.map(([key]) => key));
    const overwrittenRows = new Map<RecordKey, Uint8Array>();
    for (const [at, [key, storedRow]] of page.entries()) {
      const currentRow = found[at];
      if (!currentRow || !rows.isWanted(key) || !mayHaveLostMajority(loss, replicas.replicasOf(key))) continue;
      const row = await withIntentApplied(id, lost, storedRow);
      if (isWrittenOver(currentRow, row, loss) && isWorthReporting(row, currentRow, rows))
        overwrittenRows.set(key, row);
    }
    yield overwrittenRows;
  }
}

/**
 * Whether `currentRow` may have been written without knowledge of the lost `row`. For a strong key, that is so if its
 * version is above `mark`. For an eventual key, it is so if its version vector does not include the lost write.
 */
function isWrittenOver(currentRow: Uint8Array, row: Uint8Array, loss: KnownLoss): boolean {
  if (isRegisterBytes(currentRow) !== isRegisterBytes(row)) return false;
  return isRegisterBytes(row) ? decodeVersions(currentRow).last > loss.mark : !provesWrite(currentRow, row, loss);
}

/**
 * Whether the lost write in `row` is worth reporting. Normally it is if it has an unexpired value. The lost delete of a
 * strong key is reported if the key has a value now: K=5 is deleted, the delete is lost, and a client reads 5 and
 * writes 6.
 */
function isWorthReporting(row: Uint8Array, currentRow: Uint8Array, rows: MergedRows): boolean {
  const value = isRegisterBytes(row) ? decodeRegister(row).accepted?.value : undefined;
  return rows.hasValue(value?.body === null && value.version > 0 ? currentRow : row);
}

/** Whether a disk that has `other`, a row of the same key, must have had the write in `row` or a successor of it. */
function provesWrite(other: Uint8Array, row: Uint8Array, { mark }: KnownLoss): boolean {
  if (isRegisterBytes(other) !== isRegisterBytes(row)) return false;
  if (!isRegisterBytes(row)) return descends(decodeRecord(other).vector, decodeRecord(row).vector);
  const { last, intended } = decodeVersions(other);
  // A version above `mark` was written after the loss, so it proves nothing about earlier writes.
  return [last, intended].some((version) => version >= decodeVersions(row).last && version <= mark);
}

/**
 * A strong key's current version (`last`), and the version of a transaction's pending write (`intended`). 0 if none.
 */
function decodeVersions(register: Uint8Array): { readonly last: number; readonly intended: number } {
  const value = decodeRegister(register).accepted?.value;
  return { last: value?.version ?? 0, intended: value?.markers?.intent?.next?.version ?? 0 };
}

/**
 * The segments to search, per store, without those that the lost stores wrote before the loss. A store's backup is a
 * full backup followed by increments. The search starts at the full backup that was current when the lost disks were
 * last backed up, and ends at the store's first restore point after the loss.
 */
function segmentsAround(loss: KnownLoss, lost: MergedRows, segments: readonly Segment[]): readonly Segment[][] {
  const isSinceLoss = ({ atMs }: Segment): boolean => versionByClock(atMs) >= loss.mark;
  const relevantSegments = segments.filter((one) => isSinceLoss(one) || !loss.stores.includes(storeNameOf(one.store)));
  return [...Map.groupBy(relevantSegments, ({ store }) => storeNameOf(store)).values()].map((storeSegments) => {
    // A segment with `isEnd` completes a restore point.
    const restorePoints = storeSegments.filter(({ isEnd }) => isEnd).sort((a, b) => a.atMs - b.atMs);
    const [from, until] = [
      restorePoints.findLast(({ atMs }) => atMs <= lost.earliestAtMs),
      restorePoints.find(isSinceLoss),
    ];
    // A segment's `copy` is the time at which its full backup began.
    return storeSegments.filter(({ copy, atMs }) => until && copy >= (from?.copy ?? 0) && atMs <= until.atMs);
  });
}

/** Removes the candidates whose writes are in these segments, and so were not lost. Returns how many it removed. */
async function dropReplicated(
  unreplicatedRows: RowTable,
  backup: Backup,
  segments: readonly Segment[],
  loss: KnownLoss,
): Promise<number> {
  let count = 0;
  try {
    for await (const { rows = [] } of readSegments(backup, segments)) {
      const found = await unreplicatedRows.get(rows.map(({ key }) => key));
      const replicatedKeys = new Map<RecordKey, undefined>();
      for (const [at, { key, record }] of rows.entries()) {
        const row = found[at];
        if (row && isReadable(record) && provesWrite(record, row, loss)) replicatedKeys.set(key, undefined);
      }
      // Replacing a row with `undefined` removes it.
      await unreplicatedRows.replace(replicatedKeys);
      count += replicatedKeys.size;
    }
  } catch (error) {
    // The segments may have been encrypted with a different key. Without them, more keys are reported.
    if (!(error instanceof BackupTargetError && error.problem === 'LOCKED')) throw error;
  }
  return count;
}
