import { type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { shownValues } from '@meridian/core/record/view/whole-values';
import { decompress } from '../../adapters/compression/codings.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import { lossesKnownTo, lossMayAffect, mayHaveLostMajority } from '../losses/lost-disks.ts';
import type { BackupNamespace, MergedRows } from '../merge/merged-rows.ts';
import { mergeEncodedRows } from '../merge/row-table.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import { lastPointPerStore, type StorePoint } from '../points/restore-point.ts';
import { type BackupReadContext, withMergedRows } from './merge-copies.ts';

/*
 * Warns of eventual writes that a restore omits because they were lost with a disk.
 *
 * Say that store A backs up a write, and loses its disk before it has replicated the write. The cluster reports no
 * loss, since most replicas are intact. A gets a new disk, and so a new id, and starts a new backup. A restore reads
 * only the latest backup of each store (its *copy*), so it omits the write. That is intended, because clients have
 * continued without the write, but the operator should know. So this file reads the old disk's last copy too.
 *
 * A copy consists of *segments*, each with the rows up to a sequence (`upTo`), and has a *summary* with the store's
 * claims. In a copy's `point`, `store` is the store's name and `id` its id. In a segment, `store` is the id.
 */

/**
 * Records the risk `replaced-disk` for each key whose values would differ if the old disks were restored too. `rows`
 * are the merged copies that will be restored. No row changes.
 */
export async function flagReplacedDisks(reading: BackupReadContext, rows: MergedRows): Promise<void> {
  // Without claims, a lost write looks like a deleted key.
  if (!rows.copies.every(({ summary }) => summary)) return;
  const eventualNamespaces = (await rows.namespaces()).filter(({ definition }) => definition.mode !== 'strong');
  for (const tail of unreplicatedTails(reading, rows))
    await withMergedRows(reading, [tail], async (replacedDiskRows) => {
      for (const namespace of eventualNamespaces) await flagUnreplicatedIn(namespace, rows, replacedDiskRows, tail);
      await replacedDiskRows.close();
    }).catch(async (error: unknown) => {
      // `LOCKED`: the old disk's copy needs a different decryption key, so it cannot be checked.
      if (!(error instanceof BackupTargetError && error.problem === 'LOCKED')) throw error;
      await reading.observer.warn({ kind: 'disk-locked', store: tail.id });
    });
}

/** The sequence up to which the copy's store had merged the writes of the store `id`. */
const claimOf = ({ summary }: StoreCopy, id: StoreId): number => summary?.claims[id] ?? 0;

/**
 * Yields, for each replaced disk that has backed up writes which its successor lacks, the segments that may hold
 * unreplicated writes: the *tail* of its last copy. If the other copies claim the old disk's writes up to 70 and 90,
 * the tail is what follows 70. Copies without any claim on the old disk are ignored.
 */
function* unreplicatedTails({ segments }: BackupReadContext, { copies }: MergedRows): Generator<StorePoint> {
  for (const [id, diskSegments] of Map.groupBy(segments, ({ store }) => store)) {
    const successor = copies.find(({ point }) => point.store === storeNameOf(id));
    if (!successor || copies.some(({ point }) => point.id === id)) continue;
    // The latest state of the old disk's last copy, with no time limit.
    const [last] = lastPointPerStore(diskSegments, Number.POSITIVE_INFINITY, true);
    if (!last?.segments.some(({ upTo }) => upTo > claimOf(successor, id))) continue;
    const claims = copies.map((copy) => claimOf(copy, id)).filter((claim) => claim > 0);
    const mergedUpTo = claims.length > 0 ? Math.min(...claims) : 0;
    // A copy starts with a full backup, which ends at the first segment with `isEnd`. Its rows are in key order, not
    // write order, so a tail that begins within the full backup must include all of it.
    const isInFullCopy = mergedUpTo < (last.segments.find(({ isEnd }) => isEnd)?.upTo ?? 0);
    yield { ...last, segments: last.segments.filter(({ upTo }) => isInFullCopy || upTo > mergedUpTo) };
  }
}

async function flagUnreplicatedIn(
  { id, definition }: BackupNamespace,
  rows: MergedRows,
  replacedDiskRows: MergedRows,
  disk: StorePoint,
): Promise<void> {
  const map = await rows.replicaMap(id);
  // The losses that the cluster has detected for this store since this backup. A `mark` is the time of the detection,
  // expressed as a key version.
  const reportedLosses = lossesKnownTo(rows.copies).filter(
    (loss) => loss.stores.includes(disk.store) && versionByClock(disk.atMs) < loss.mark && lossMayAffect(loss, id),
  );
  const view = { nowMs: rows.atMs, isLww: definition.conflict === 'lww', decompress };
  const visibleValues = (row: Uint8Array | undefined): ReadonlySet<string> =>
    new Set(row && shownValues(decodeRecord(row), view).map(({ body }) => Buffer.from(body ?? []).toString('latin1')));
  for await (const page of replacedDiskRows.table.pages(id)) {
    const found = await rows.table.get(page.map(([key]) => key));
    for (const [at, [key, row]] of page.entries()) {
      // The keys of this map are the copies of the key's replicas.
      const replicas = map.replicasOf(key);
      // Skip strong keys, and keys that may have lost a majority of their replicas: `lost-disks.ts` recovers those.
      if (isRegisterBytes(row) || reportedLosses.some((loss) => mayHaveLostMajority(loss, replicas))) continue;
      const wasMerged = [...decodeRecord(row).vector].every(([origin, sequence]) =>
        [...replicas.keys()].some((copy) => claimOf(copy, origin) >= sequence),
      );
      if (wasMerged) continue;
      // Values are compared instead of dots, because an earlier restore of the key wrote it under a different dot.
      const [restoredValues, valuesWithOldDisk] = [
        visibleValues(found[at]),
        visibleValues(mergeEncodedRows(found[at], row)),
      ];
      if (
        restoredValues.size !== valuesWithOldDisk.size ||
        [...valuesWithOldDisk].some((value) => !restoredValues.has(value))
      )
        rows.flagRisk('replaced-disk', key, replacedDiskRows.copies);
    }
  }
  rows.risks.markWritesOmitted(id, 'replaced-disk');
}
