import { type NamespaceId, namespaceIdOf, storeNameOf } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { firstMsOf } from '@meridian/core/protocol/backup-names';
import { EMPTY_VECTOR, join } from '@meridian/core/record/causality/version-vector';
import { decodeVector } from '@meridian/core/record/codec/record-codec';
import { decodeRowAsRecord, isReadable } from '@meridian/core/replication/stored-record';
import type { Segment } from '../../node/backup/listing.ts';
import { type Backup, BackupTargetError } from '../../ports/backup-target.ts';
import { readSegments } from '../points/read-segments.ts';
import { endOfPreviousCopy } from '../points/restore-point.ts';
import type { StoreCopy } from './store-copy.ts';

/*
 * A restore merges the backups (*copies*) of all stores. If one copy has a key and a later copy lacks it, the key may
 * have been deleted, or lost, or may not have reached the later copy's store. Each copy has a *summary*, from which the
 * restore can tell which. Releases up to 0.6.0 wrote no summary, so this file infers a substitute from the rows.
 */

/**
 * A tombstone is assumed to last at least this long. So if two copies are closer together than this, a key that only
 * one of them has is treated as a write in flight, and kept. The assumption fails only if deleted data is explicitly
 * erased, or in a namespace that retains no deleted keys.
 */
const REMOVAL_MS_MIN = 1_000;

/** Whether the copy began so long after `atMs` that it may lack even the tombstone of a key that existed then. */
export const beganAfter = ({ beganAtMs }: StoreCopy, atMs: number): boolean => beganAtMs > atMs + REMOVAL_MS_MIN;

/**
 * Sets `inferredSummary` on each copy without a summary that began after another copy ended, and so may lack keys that
 * were deleted in between. It has two fields:
 * - `reached`: a version vector of the writes that the store has received. If the copy lacks one of them, the restore
 *   takes that write as deleted.
 * - `sinceMs`: when the store's current disk was first backed up, or 0 if the store has had no other disk. A disk that
 *   is newer than a key's backup may simply not have been bootstrapped yet.
 * @throws any error of `readSegments`
 */
export async function inferSummaries(
  backup: Backup,
  copies: readonly StoreCopy[],
  allSegments: readonly Segment[],
): Promise<void> {
  // When the oldest copy ended. An incomplete copy gives 0, so that every other copy counts as later.
  const oldestMs = Math.min(...copies.map(({ isComplete, point }) => (isComplete ? point.atMs : 0)));
  for (const copy of copies) {
    if (copy.summary || !copy.isComplete || !beganAfter(copy, oldestMs)) continue;
    const { id, store, segments } = copy.point;
    // Streams preserve order, so a store that has write 90 of another store has received its earlier writes too. The
    // join of all rows' vectors therefore gives `reached`. Start with the store's own sequence at the end of the copy.
    let reached = join(EMPTY_VECTOR, new Map(segments.slice(-1).map(({ upTo }) => [id, upTo])));
    const addVectorsOf = async (read: readonly Segment[]): Promise<void> => {
      for await (const { rows = [] } of readSegments(backup, read))
        for (const { record } of rows)
          if (!isRegisterBytes(record) && isReadable(record)) reached = join(reached, decodeVector(record));
    };
    await addVectorsOf(segments);
    const previousCopy = endOfPreviousCopy(copy.point, allSegments);
    // The disk's previous copy shows further writes that the store has had. It is skipped if it needs a different
    // decryption key (`LOCKED`). The restore then reports more keys as possibly deleted.
    await addVectorsOf(previousCopy?.id === id ? previousCopy.segments : []).catch((error: unknown) => {
      if (!(error instanceof BackupTargetError && error.problem === 'LOCKED')) throw error;
    });
    const storeSegments = allSegments.filter((segment) => storeNameOf(segment.store) === store);
    const first = storeSegments.find((segment) => segment.store === id);
    const hadOtherDisk = storeSegments.some((segment) => segment.store !== id);
    copy.inferredSummary = { reached, sinceMs: first && hadOtherDisk ? firstMsOf(first) : 0 };
  }
}

/**
 * The namespaces in which a copy has a write from before `atMs`. If the copy is of a new disk, and `atMs` is the old
 * disk's last backup, these namespaces have survived the change of disk.
 * @throws any error of `readSegments`
 */
export async function namespacesWithWritesBefore(
  backup: Backup,
  { point }: StoreCopy,
  atMs: number,
): Promise<ReadonlySet<NamespaceId>> {
  const survivingNamespaces = new Set<NamespaceId>();
  for await (const { rows = [] } of readSegments(backup, point.segments))
    for (const { key, record } of rows) {
      if (survivingNamespaces.has(namespaceIdOf(key)) || !isReadable(record)) continue;
      if (decodeRowAsRecord(record)?.siblings.some(({ timeMs }) => timeMs <= atMs))
        survivingNamespaces.add(namespaceIdOf(key));
    }
  return survivingNamespaces;
}
