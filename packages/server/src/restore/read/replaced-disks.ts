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
 * A store can back up eventual writes that it has not replicated yet, and then lose its disk. The cluster
 * reports no loss, since most replicas are intact, and the new disk's backup hides the old disk's. Clients
 * have continued without those writes, so a restore omits them, but reports that. A *copy* is one store's backup.
 * It consists of objects called *segments*, and ends with a *summary* that includes the store's claims. A segment has
 * the writes up to the sequence `upTo`. A copy's `point` has the store's name (`store`) and its disk's id (`id`).
 */

/**
 * Records a risk, to warn the operator, for the keys with writes that only the last copy of a replaced disk has. `rows`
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
 * Yields the end (*tail*) of each replaced disk's last copy, if the new disk (`successor`) lacks some of its writes.
 * The tail starts at the lowest claim for the old disk, among the stores that have merged any of its writes.
 */
function* unreplicatedTails({ segments }: BackupReadContext, { copies }: MergedRows): Generator<StorePoint> {
  for (const [id, diskSegments] of Map.groupBy(segments, ({ store }) => store)) {
    const successor = copies.find(({ point }) => point.store === storeNameOf(id));
    if (!successor || copies.some(({ point }) => point.id === id)) continue;
    // The old disk's last copy. `true` takes it to its highest sequence, whatever the dates of its segments.
    const [last] = lastPointPerStore(diskSegments, Number.POSITIVE_INFINITY, true);
    if (!last?.segments.some(({ upTo }) => upTo > claimOf(successor, id))) continue;
    const claims = copies.map((copy) => claimOf(copy, id)).filter((claim) => claim > 0);
    const mergedUpTo = claims.length > 0 ? Math.min(...claims) : 0;
    // A copy starts with a full backup, up to its first segment with `isEnd`. That part is written in key order, so if
    // it has unmerged writes, they may be in any of its segments, and all must be read.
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
  const reportedLosses = lossesKnownTo(rows.copies).filter(
    (loss) => loss.stores.includes(disk.store) && versionByClock(disk.atMs) < loss.mark && lossMayAffect(loss, id),
  );
  const view = { nowMs: rows.atMs, isLww: definition.conflict === 'lww', decompress };
  const visibleValues = (row: Uint8Array | undefined): ReadonlySet<string> =>
    new Set(row && shownValues(decodeRecord(row), view).map(({ body }) => Buffer.from(body ?? []).toString('latin1')));
  for await (const page of replacedDiskRows.table.pages(id)) {
    const found = await rows.table.get(page.map(([key]) => key));
    for (const [at, [key, row]] of page.entries()) {
      const replicas = map.replicasOf(key);
      // Skip strong keys, and the keys of losses that the cluster has reported, which `lost-disks.ts` deals with.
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
