// Each store is backed up separately. Its backup is a *copy*, and a restore *point* selects one copy per store, up to a
// certain time. `read-backup.ts` turns a point into the rows to restore, with the steps in this file:
// 1. Merge the copies, as replicas merge their rows.
// 2. Remove the keys that an older copy still has, but that a newer copy shows to be deleted.
// 3. Handle each *loss*, in which a majority of some keys' replicas lost their disks. The copies made since then lack
//    writes that nobody deleted. Where it is safe, these writes are recovered from the last copies of the lost disks.
// Where the backup leaves the right result in doubt, a step records a *risk*, which is reported to the operator.

import type { StoreId } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE, namespaceNameOf } from '@meridian/core/cluster/definitions/namespace-definition';
import type { Segment } from '../../node/backup/listing.ts';
import { type Backup, BackupTargetError } from '../../ports/backup-target.ts';
import type { Observer, Warning } from '../contract/dependencies.ts';
import {
  inferUnrecordedLosses,
  type KnownLoss,
  lastPointsBeforeLoss,
  lossesKnownTo,
  lossMayAffect,
  recoverLostWrites,
} from '../losses/lost-disks.ts';
import { findCopiesSinceLoss, preventResurrection, rowsOnlyOnLostDisks } from '../losses/outlived-rows.ts';
import { flagOverwrittenLostWrites } from '../losses/overwritten-rows.ts';
import { inferSummaries } from '../merge/earlier-releases.ts';
import { type KeyFilter, MergedRows } from '../merge/merged-rows.ts';
import { dropDeletedData } from '../merge/outdated-rows.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import { endOfPreviousCopy, type StorePoint } from '../points/restore-point.ts';

/** The state shared by the steps of reading a backup. */
export interface BackupReadContext {
  readonly backup: Backup;
  /** All backup objects that may be read: those of the chosen stores, up to the requested time. */
  readonly segments: readonly Segment[];
  /** The stores known to lack some of their rows, even if that was detected after the requested time. */
  readonly incompleteStores: ReadonlySet<StoreId>;
  /** Selects the keys to read. */
  readonly keyFilter: KeyFilter;
  readonly scratchDirectory: string;
  readonly observer: Observer;
  /** The operator wants all available data, even if it is inconsistent. */
  readonly allowsMissing?: boolean | undefined;
  /** Whether a single key is read, so that partial transactions do not matter. */
  readonly isOneKey?: boolean | undefined;
  /** If set, no writes are recovered from the copies of lost disks. */
  readonly skipsLostDisks?: boolean | undefined;
}

/**
 * Merges the copies of `point`, and passes the rows to `next`. The rows are closed on failure. On success, `next` must
 * close them or hand them on.
 */
export async function withMergedRows<Result>(
  reading: BackupReadContext,
  point: readonly StorePoint[],
  next: (rows: MergedRows) => Promise<Result>,
): Promise<Result> {
  const rows = await MergedRows.open(reading.scratchDirectory, reading.keyFilter);
  try {
    await addCopies(reading, rows, point);
    return await next(rows);
  } catch (error) {
    await rows.close();
    throw error;
  }
}

export async function addCopies(
  { backup, observer, incompleteStores }: BackupReadContext,
  rows: MergedRows,
  point: readonly StorePoint[],
): Promise<void> {
  const totalBytes = point.flatMap(({ segments }) => segments).reduce((sum, { object }) => sum + object.bytes, 0);
  const progress = observer.progress('read', totalBytes);
  const done = { bytes: 0, rows: 0 };
  const onRead = (bytes: number, count: number): void => {
    done.bytes += bytes;
    done.rows += count;
    progress.update(Math.floor(done.bytes), done.rows);
  };
  try {
    await rows.readCopies(backup, point, onRead, incompleteStores);
  } finally {
    progress.stop();
  }
}

/**
 * A copy made during a store's bootstrap lacks keys, so this adds the store's previous copy. `addCopies` appends to the
 * list that the loop walks, so the loop keeps going back while the added copy is from a bootstrap too.
 */
export async function addEarlierCopies(reading: BackupReadContext, rows: MergedRows): Promise<void> {
  for (const { isBootstrapped, point } of rows.copies) {
    const previousCopy = isBootstrapped ? undefined : endOfPreviousCopy(point, reading.segments);
    if (previousCopy) await addCopies(reading, rows, [previousCopy]);
  }
}

/** Runs steps 2 and 3 on the merged rows. */
export async function reconcileDeletesAndLosses(
  reading: BackupReadContext,
  rows: MergedRows,
): Promise<readonly Warning[]> {
  await dropDeletedAndFlagCorrupt(reading, rows);
  const warnings: Warning[] = [];
  // The losses are handled from the latest to the earliest. `laterCopies` were made after the loss being handled.
  const laterCopies = [...rows.copies];
  const losses = reading.skipsLostDisks
    ? []
    : [...lossesKnownTo(laterCopies), ...(await inferUnrecordedLosses(reading.backup, rows, reading.segments))];
  for (let loss = latestLossBefore(losses); loss; loss = latestLossBefore(losses, loss)) {
    const [currentLoss, point] = [loss, lastPointsBeforeLoss(loss, reading.segments)];
    const liveNamespaceIds = [CATALOG_NAMESPACE, ...(await rows.namespaces()).map(({ id }) => id)];
    const names = liveNamespaceIds.filter((id) => lossMayAffect(currentLoss, id)).map(namespaceNameOf);
    if (point.length === 0 || names.length === 0) continue;
    // The catalog has the namespace definitions. If it was lost, `names` may lack namespaces, so all are read.
    const isCatalogLost = currentLoss.namespaces.includes(CATALOG_NAMESPACE);
    const keyFilter: KeyFilter = (namespace, key) =>
      (isCatalogLost || names.includes(namespace)) && reading.keyFilter(namespace, key);
    // `lost` has the merged rows of the lost disks' last copies.
    await withMergedRows({ ...reading, keyFilter }, point, async (lost) => {
      await addEarlierCopies(reading, lost);
      await dropDeletedAndFlagCorrupt(reading, lost);
      for (const copy of laterCopies)
        await dropValuesDeletedSince({ ...reading, keyFilter }, rows, lost, currentLoss, copy);
      // `keys` is the number of recovered keys.
      const keys = await recoverLostWrites(rows, lost, currentLoss, laterCopies, reading.allowsMissing);
      await flagOverwrittenLostWrites(reading, rows, lost, currentLoss);
      const stores = lost.copies.filter(({ isBootstrapped }) => isBootstrapped).map((copy) => copy.point.id);
      if (keys > 0) warnings.push({ kind: 'disks-lost', stores });
      // A lost disk's copy stands in for its store if that store has not been backed up since.
      rows.lostDiskStandIns.push(
        ...lost.copies.filter((copy) => !laterCopies.some((one) => one.point.store === copy.point.store)),
      );
      // The lost disks' copies may report earlier losses, and are later than those.
      laterCopies.push(...lost.copies);
      losses.push(
        ...lossesKnownTo(lost.copies),
        ...(await inferUnrecordedLosses(reading.backup, lost, reading.segments)),
      );
      await lost.close();
    });
  }
  await flagPartlyCopied(rows);
  return warnings;
}

/**
 * Keeps the recovery from resurrecting deleted keys. Say that a disk lost on Monday had key K, and Friday's `copy` of
 * another disk lacks K. The copies of that other disk from the days `between` tell why: if one has Monday's write of K
 * or a newer one, K survived the loss and was deleted later. Only a `copy` that has all of its store's rows is used.
 */
async function dropValuesDeletedSince(
  reading: BackupReadContext,
  rows: MergedRows,
  lost: MergedRows,
  loss: KnownLoss,
  copy: StoreCopy,
): Promise<void> {
  const points = !copy.mayLackRows && copy.isComplete ? findCopiesSinceLoss(lost, loss, copy, reading.segments) : [];
  if (points.length === 0 || (await rowsOnlyOnLostDisks(rows, lost, loss, copy).next()).done) return;
  await withMergedRows(reading, points, async (between) => {
    for await (const page of rowsOnlyOnLostDisks(rows, lost, loss, copy))
      await preventResurrection(page, { rows, lost, between }, loss);
    await between.close();
  }).catch((error: unknown) => {
    // `LOCKED`: the copies in between need another decryption key. Without them, more keys get a risk.
    if (!(error instanceof BackupTargetError && error.problem === 'LOCKED')) throw error;
  });
}

/**
 * Records a risk for a namespace that itself came from a restore, if the copies made since then do not cover all keys.
 * An old copy normally lacks only recent writes. But a restore writes all keys into a new namespace, so a copy from
 * before its end lacks even the oldest keys. Every restored namespace has a `versionBase`.
 */
async function flagPartlyCopied(rows: MergedRows): Promise<void> {
  const copies = [...rows.copies, ...rows.lostDiskStandIns];
  for (const { id, definition } of await rows.namespaces()) {
    if (definition.versionBase === undefined) continue;
    const copiesSinceRestore = copies.filter(({ namespaces }) => namespaces.has(id));
    const olderCopies = copies.filter((copy) => !copiesSinceRestore.includes(copy));
    if (olderCopies.length > 0 && !(await rows.hasEveryKey(id, copiesSinceRestore)))
      rows.risks.add(id, 'copied-before', olderCopies);
  }
}

/**
 * Step 2. It relies on each copy's *summary* of the writes that its store had merged, which is first inferred for
 * copies of releases that wrote none. Also records a risk for each corrupt key that no copy has intact.
 */
async function dropDeletedAndFlagCorrupt({ backup, segments }: BackupReadContext, rows: MergedRows): Promise<void> {
  await inferSummaries(backup, rows.copies, segments);
  await dropDeletedData(rows);
  await rows.flagCorruptKeys();
}

/**
 * The latest loss before the loss `last`, or the latest of all without `last`. A loss's `mark` identifies it, and is
 * higher for a later loss. Several stores may report one loss with different namespaces, so the reports are combined.
 */
function latestLossBefore(losses: readonly KnownLoss[], last?: KnownLoss): KnownLoss | undefined {
  const mark = Math.max(...losses.map((one) => one.mark).filter((one) => !last || one < last.mark));
  const reports = losses.filter((one) => one.mark === mark);
  if (reports.length === 0) return undefined;
  return {
    mark,
    stores: [...new Set(reports.flatMap(({ stores }) => stores))],
    namespaces: reports.flatMap(({ namespaces }) => namespaces),
  };
}
