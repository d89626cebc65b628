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
import { areLostIn, type KnownLoss, mayHaveLost, withIntentApplied } from './lost-disks.ts';

/*
 * Finds writes that were lost with some disks, and whose keys clients have written again since. The key's current row
 * does not show whether the new write built on the lost one. Only the backup objects (*segments*) that the other disks
 * wrote around the time of the loss can show that. If none of them has the lost write, the restore reports omitting it.
 * `rows` are the merged backups at the restore point, and `lost` those of the lost disks. A loss's `mark` is a
 * clock-based version number that separates the writes before the loss from those after it.
 */

interface Source {
  readonly backup: Backup;
  readonly segments: readonly Segment[];
  readonly scratchDirectory: string;
}

/** Records a risk for the writes in `lost` that `rows` has overwritten without ever having had them. It changes no row. */
export async function flagOverwritten(
  { backup, segments, scratchDirectory }: Source,
  rows: MergedRows,
  lost: MergedRows,
  loss: KnownLoss,
): Promise<void> {
  const ids = (await rows.namespaces()).map(({ id }) => id).filter((id) => mayHaveLost(loss, id));
  const unseen = await RowTable.open(scratchDirectory);
  try {
    let count = 0;
    for (const id of ids)
      for await (const page of overwritten(id, rows, lost, loss)) {
        await unseen.replace(page);
        count += page.size;
      }
    for (const around of segmentsAround(loss, lost, segments))
      if (count > 0) count -= await dropSeen(unseen, backup, around, loss);
    for (const id of ids) {
      for await (const page of unseen.pages(id))
        for (const [key] of page)
          rows.flagRisk('overwritten-since-loss', key, rows.breaks.get(id)?.disks ?? lost.copies);
      rows.risks.markLeftOut(id, 'overwritten-since-loss');
    }
  } finally {
    await unseen.close();
  }
}

/** Pages of the lost disks' rows whose keys were written again. */
async function* overwritten(
  id: NamespaceId,
  rows: MergedRows,
  lost: MergedRows,
  loss: KnownLoss,
): AsyncGenerator<ReadonlyMap<RecordKey, Uint8Array>> {
  const replicas = await rows.replicaMap(id, lost.copies);
  for await (const page of lost.table.pages(id)) {
    const found = await rows.table.get(page.map(([key]) => key));
    const replaced = new Map<RecordKey, Uint8Array>();
    for (const [at, [key, copied]] of page.entries()) {
      const present = found[at];
      if (!present || !rows.isWanted(key) || !areLostIn(loss, replicas.of(key))) continue;
      const row = await withIntentApplied(id, lost, copied);
      if (isWrittenOver(present, row, loss) && matters(row, present, rows)) replaced.set(key, row);
    }
    yield replaced;
  }
}

/**
 * Whether `present` may have replaced the lost `row`. A strong key that was written since has a version above `mark`.
 */
function isWrittenOver(present: Uint8Array, row: Uint8Array, loss: KnownLoss): boolean {
  if (isRegisterBytes(present) !== isRegisterBytes(row)) return false;
  return isRegisterBytes(row) ? versionsOf(present).last > loss.mark : !includes(present, row, loss);
}

/**
 * Whether the lost write in `row` is worth reporting. An expired value is not. A strong delete is if the key currently
 * has a value, because that value may have built on the deleted one.
 */
function matters(row: Uint8Array, present: Uint8Array, rows: MergedRows): boolean {
  const value = isRegisterBytes(row) ? decodeRegister(row).accepted?.value : undefined;
  return rows.hasValue(value?.body === null && value.version > 0 ? present : row);
}

/** Whether `other` proves that its disk once had the write in `row`. */
function includes(other: Uint8Array, row: Uint8Array, { mark }: KnownLoss): boolean {
  if (isRegisterBytes(other) !== isRegisterBytes(row)) return false;
  if (!isRegisterBytes(row)) return descends(decodeRecord(other).vector, decodeRecord(row).vector);
  const { last, intended } = versionsOf(other);
  return [last, intended].some((version) => version >= versionsOf(row).last && version <= mark);
}

function versionsOf(register: Uint8Array): { readonly last: number; readonly intended: number } {
  const value = decodeRegister(register).accepted?.value;
  return { last: value?.version ?? 0, intended: value?.markers?.intent?.next?.version ?? 0 };
}

/**
 * Per store, the segments from the full backup that was current when the lost disks were last backed up, to
 * the store's first restore point after the loss.
 */
function segmentsAround(loss: KnownLoss, lost: MergedRows, segments: readonly Segment[]): readonly Segment[][] {
  const isSince = ({ atMs }: Segment): boolean => versionByClock(atMs) >= loss.mark;
  const kept = segments.filter((one) => isSince(one) || !loss.stores.includes(storeNameOf(one.store)));
  return [...Map.groupBy(kept, ({ store }) => storeNameOf(store)).values()].map((storeSegments) => {
    const ends = storeSegments.filter(({ isEnd }) => isEnd).sort((a, b) => a.atMs - b.atMs);
    const [from, until] = [ends.findLast(({ atMs }) => atMs <= lost.earliestAtMs), ends.find(isSince)];
    return storeSegments.filter(({ copy, atMs }) => until && copy >= (from?.copy ?? 0) && atMs <= until.atMs);
  });
}

/** Removes the rows whose writes these segments contain, and returns their number. */
async function dropSeen(
  unseen: RowTable,
  backup: Backup,
  segments: readonly Segment[],
  loss: KnownLoss,
): Promise<number> {
  let count = 0;
  try {
    for await (const { rows = [] } of readSegments(backup, segments)) {
      const found = await unseen.get(rows.map(({ key }) => key));
      const seen = new Map<RecordKey, undefined>();
      for (const [at, { key, record }] of rows.entries()) {
        const row = found[at];
        if (row && isReadable(record) && includes(record, row, loss)) seen.set(key, undefined);
      }
      await unseen.replace(seen);
      count += seen.size;
    }
  } catch (error) {
    // The segments may have been encrypted with a different key. Without them, more keys are reported.
    if (!(error instanceof BackupTargetError && error.problem === 'LOCKED')) throw error;
  }
  return count;
}
