// The steps with which `read-backup.ts` merges the stores' backups (*copies*) into one set of rows, removes deleted
// keys, and adds the writes that only lost disks had. A *loss* means that a majority of some keys' replicas lost their
// disks. A *risk* is a recorded reason why a namespace may be restored wrongly.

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
  /** The store ids that have lost rows, even if that was detected after the requested time. */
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
 * A store that was backed up during its bootstrap lacks keys, so its previous copy is read too. If that one is also
 * from a bootstrap, the copy before it is read as well, because `addCopies` appends to the list that the loop walks.
 */
export async function addEarlierCopies(reading: BackupReadContext, rows: MergedRows): Promise<void> {
  for (const { isBootstrapped, point } of rows.copies) {
    const previousCopy = isBootstrapped ? undefined : endOfPreviousCopy(point, reading.segments);
    if (previousCopy) await addCopies(reading, rows, [previousCopy]);
  }
}

/** Removes deleted data from the merged rows, and adds the writes that only lost disks had. */
export async function reconcileDeletesAndLosses(
  reading: BackupReadContext,
  rows: MergedRows,
): Promise<readonly Warning[]> {
  await dropDeletedAndFlagCorrupt(reading, rows);
  const warnings: Warning[] = [];
  // The copies from after the loss that is being handled. The loop below goes back in time, and adds to this list.
  const laterCopies = [...rows.copies];
  const losses = reading.skipsLostDisks
    ? []
    : [...lossesKnownTo(laterCopies), ...(await inferUnrecordedLosses(reading.backup, rows, reading.segments))];
  // The latest loss comes first. The copy of a lost disk may report an earlier loss.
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
      const keys = await recoverLostWrites(rows, lost, currentLoss, laterCopies, reading.allowsMissing);
      await flagOverwrittenLostWrites(reading, rows, lost, currentLoss);
      const stores = lost.copies.filter(({ isBootstrapped }) => isBootstrapped).map((copy) => copy.point.id);
      if (keys > 0) warnings.push({ kind: 'disks-lost', stores });
      // A lost disk's copy stands in for its store if that store has not been backed up since.
      rows.lostDiskStandIns.push(
        ...lost.copies.filter((copy) => !laterCopies.some((one) => one.point.store === copy.point.store)),
      );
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
 * A key that the lost disks have, and that `copy` lacks, was either lost or deleted. If an earlier backup of the same
 * disk as `copy` has the key's lost write or a newer one, the key was deleted, and this keeps it deleted.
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
    // The earlier copies are skipped if they need a different decryption key (`LOCKED`). More keys then get a risk.
    if (!(error instanceof BackupTargetError && error.problem === 'LOCKED')) throw error;
  });
}

/**
 * Records a risk for each namespace that came from an earlier restore, and has too few copies since then. An older copy
 * usually lacks only later writes. But a restore writes all keys into a new namespace, so a copy that was made before
 * the restore finished lacks even the oldest keys. A namespace without a `versionBase` (a lower bound on key versions)
 * did not come from a restore.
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
