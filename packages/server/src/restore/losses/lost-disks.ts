import { type NamespaceId, type RecordKey, storeNameOf } from '@meridian/core/base/ids';
import { LAYOUT_DEFINITION_NAME } from '@meridian/core/cluster/definitions/layout-definition';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { CATALOG_NAMESPACE, definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { decodeRegister, encodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { decodeRecord } from '@meridian/core/record/codec/record-codec';
import { latestWriteTimeMs } from '@meridian/core/record/entries/record';
import type { Segment } from '../../node/backup/listing.ts';
import type { StoreSummary } from '../../node/backup/segment-summary.ts';
import type { Backup } from '../../ports/backup-target.ts';
import { namespacesWithWritesBefore } from '../merge/earlier-releases.ts';
import type { MergedRows } from '../merge/merged-rows.ts';
import type { ReplicaCopies } from '../merge/replica-map.ts';
import { deletedRowKey, mergeEncodedRows } from '../merge/row-table.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import { lastPointPerStore, type StorePoint } from '../points/restore-point.ts';
import { flagMixedHistories } from './mixed-histories.ts';

/*
 * If a key's only replica loses its disk, or a majority does, the next backups lack writes that were never deleted.
 * This file recovers those writes from the last backups of the lost disks. But the cluster has continued without them,
 * so a lost write may contradict what clients have done since. Such a write is reported to the operator as a *risk*,
 * and is omitted where that is safe. See "Lost disks" in docs/internals/storage.md.
 *
 * A *copy* is one store's full backup and its increments, in files called *segments*. A *point* is the copy's state at
 * one time. Each of these backups ends with a *summary* of the losses that the store knew of, and the tombstones that
 * it had removed. `rows` merges the copies at the restore point, and `lostRows` merges the copies of the lost disks.
 */

/**
 * A loss of disks. Its `mark` is the time at which it was detected, converted to a key version by `versionByClock`. All
 * writes from before the loss have lower versions.
 */
export type KnownLoss = StoreSummary['losses'][number];

export function lossesKnownTo(copies: readonly StoreCopy[]): readonly KnownLoss[] {
  return copies.flatMap(({ summary }) => summary?.losses ?? []);
}

/**
 * Whether a loss may have affected a namespace. The loss's `namespaces` come from one store, and lack any namespace
 * whose definition was lost too. If several stores were lost, that list may be incomplete, so the result is true.
 */
export const lossMayAffect = ({ stores, namespaces }: KnownLoss, id: NamespaceId): boolean =>
  stores.length > 1 || namespaces.includes(id);

/**
 * Whether enough stores were lost to form a majority of a key's replicas. Copies may disagree on the key's replication
 * factor, so `replicas` has one count per copy, and any of them is enough.
 */
export const mayHaveLostMajority = ({ stores }: KnownLoss, replicas: ReplicaCopies): boolean =>
  [...replicas.values()].some((count) => majoritySize(count) <= stores.length);

/** The last point of each lost store from before the loss was detected. */
export function lastPointsBeforeLoss({ stores, mark }: KnownLoss, segments: readonly Segment[]): readonly StorePoint[] {
  const segmentsBeforeLoss = segments.filter(
    ({ store, atMs }) => stores.includes(storeNameOf(store)) && versionByClock(atMs) < mark,
  );
  // `true`: within a copy, choose the last point by sequence instead of by time, because the clock may have been wrong.
  return lastPointPerStore(segmentsBeforeLoss, Number.POSITIVE_INFINITY, true);
}

/**
 * Infers losses for copies from old releases, which have no summary. Example: store A is the only replica of some keys
 * of a namespace. A has a new disk, whose copy has no write to that namespace from the old disk's time. The namespace
 * then counts as lost.
 */
export async function inferUnrecordedLosses(
  backup: Backup,
  rows: MergedRows,
  segments: readonly Segment[],
): Promise<readonly KnownLoss[]> {
  const losses: KnownLoss[] = [];
  for (const copy of rows.copies.filter(({ summary }) => !summary)) {
    const { id, store, atMs } = copy.point;
    const [previousDisk] = lastPointPerStore(
      segments.filter((one) => storeNameOf(one.store) === store && one.store !== id),
      atMs,
    );
    if (!previousDisk) continue;
    const singleReplicaNamespaces: NamespaceId[] = [];
    for (const namespace of await rows.namespaces())
      if ((await rows.replicaMap(namespace.id)).isSoleReplicaOfAnyKey(copy)) singleReplicaNamespaces.push(namespace.id);
    if (singleReplicaNamespaces.length === 0) continue;
    const survivingNamespaces = await namespacesWithWritesBefore(backup, copy, previousDisk.atMs);
    losses.push({
      stores: [store],
      namespaces: singleReplicaNamespaces.filter((one) => !survivingNamespaces.has(one)),
      mark: versionByClock(previousDisk.atMs + 1),
    });
  }
  return losses;
}

/**
 * Adds to `rows` the writes that only the lost disks had. `laterCopies` were made since the loss. Writes that may
 * contradict those copies are reported in `rows.risks`. They are also omitted where that is safe, unless
 * `allowsMixedHistories` is set. Returns the number of changed rows.
 */
export async function recoverLostWrites(
  rows: MergedRows,
  lostRows: MergedRows,
  loss: KnownLoss,
  laterCopies: readonly StoreCopy[],
  allowsMixedHistories = false,
): Promise<number> {
  let recovered = 0;
  // This internal namespace holds the namespace definitions, which are recovered, and the layout, which is not.
  if (loss.namespaces.includes(CATALOG_NAMESPACE))
    recovered += await recoverIn(
      CATALOG_NAMESPACE,
      rows,
      lostRows,
      (key) => key !== definitionKey(LAYOUT_DEFINITION_NAME),
    );
  for (const { id, definition } of await rows.namespaces()) {
    if (!lossMayAffect(loss, id)) continue;
    const [replicasBeforeLoss, replicasSinceLoss] = [
      await rows.replicaMap(id, lostRows.copies),
      await rows.replicaMap(id, laterCopies),
    ];
    const wereLost = (replicas: ReplicaCopies): boolean => mayHaveLostMajority(loss, replicas);
    const isLost = (key: RecordKey): boolean => wereLost(replicasBeforeLoss.replicasOf(key));
    const existedBeforeLoss =
      loss.namespaces.includes(id) || lostRows.copies.some(({ namespaces }) => namespaces.has(id));
    // Whether a key may be missing from this copy because it was deleted after the lost disks' backup. The tombstone
    // must then have been removed before the copy's first summary, because any later tombstone stays in the copy.
    const mayHaveDeleted = (copy: StoreCopy): boolean => {
      if (!copy.summary) return true;
      const removed =
        copy.firstSummary && copy.firstSummary.atMs > lostRows.earliestAtMs ? copy.firstSummary.removed[id] : undefined;
      // The disk that replaces a lost one starts with its peers' summary of removals, which concerns other keys. So for
      // such a disk, only its own removals count.
      return removed !== undefined && (removed.isOwn || !loss.stores.includes(copy.point.store));
    };
    // Say that the sale of the last item was lost, and a client has since bought the item again. Restoring both sales
    // would *mix histories*. So if clients have written since, the lost writes get the risk `written-since-loss`.
    if (definition.mode === 'strong' && existedBeforeLoss && replicasBeforeLoss.someReplicaSet(wereLost))
      await flagMixedHistories(id, rows, lostRows, loss.mark, isLost);
    // `corruptUpTo` is 0 for an intact copy.
    const corruptCopies = lostRows.copies.filter(({ corruptUpTo }) => corruptUpTo > 0);
    if (corruptCopies.length > 0) rows.risks.add(id, 'lost-disk-damaged', corruptCopies);
    const mayOmitLostWrites = !allowsMixedHistories && (await hasAllSurvivingData(rows, id));
    if (mayOmitLostWrites && rows.risks.has(id, 'written-since-loss')) {
      rows.risks.markWritesOmitted(id, 'written-since-loss');
      continue;
    }
    // A key that only the lost disks have is *uncertain* if it may have been deleted since.
    // It is omitted only in a namespace without transactions, because omitting single keys could split a transaction.
    // With transactions, `read/cut-points.ts` goes back to a state from before the loss instead.
    const omitsUncertainKeys = mayOmitLostWrites && !rows.hasTransactions(id) && !lostRows.hasTransactions(id);
    recovered += await recoverIn(id, rows, lostRows, isLost, (key, row) => {
      if (![...replicasSinceLoss.replicasOf(key).keys()].some(mayHaveDeleted) || !rows.hasValue(row)) return true;
      rows.flagRisk('lost-disk', key, lostRows.copies);
      return !omitsUncertainKeys;
    });
    if (omitsUncertainKeys) rows.risks.markWritesOmitted(id, 'lost-disk');
    rows.risks.adoptFrom(lostRows.risks, id);
  }
  return recovered;
}

/**
 * Whether `rows` has everything that the cluster had, apart from the lost disks. A copy without a
 * summary may come from a partly bootstrapped disk.
 */
async function hasAllSurvivingData(rows: MergedRows, id: NamespaceId): Promise<boolean> {
  return rows.copies.every(({ summary }) => summary) && (await rows.hasEveryKey(id, rows.copies));
}

/**
 * Merges one namespace's lost rows into `rows`, and returns the number of recovered keys. `shouldAddAbsentKey` decides
 * whether to add a key that `rows` lacks entirely.
 */
async function recoverIn(
  id: NamespaceId,
  rows: MergedRows,
  lostRows: MergedRows,
  isLost: (key: RecordKey) => boolean,
  shouldAddAbsentKey: (key: RecordKey, row: Uint8Array) => boolean = () => true,
): Promise<number> {
  let recovered = 0;
  for await (const wholePage of lostRows.table.pages(id)) {
    const page = wholePage.filter(([key]) => isLost(key));
    const found = await rows.table.get(page.map(([key]) => key));
    const deletedRows = await rows.table.get(page.map(([key]) => deletedRowKey(key)));
    const changed = new Map<RecordKey, Uint8Array>();
    for (const [at, [key, lostRow]] of page.entries()) {
      const row = await withIntentApplied(id, lostRows, lostRow);
      const survivingRow = ignoreEmptyRegister(found[at]);
      const deletedRow = deletedRows[at];
      const isDeleted = deletedRow !== undefined && newerRowAcrossLoss(deletedRow, row, lostRows.atMs) === deletedRow;
      if (!survivingRow && (isDeleted || !shouldAddAbsentKey(key, row))) continue;
      const newest = survivingRow ? newerRowAcrossLoss(survivingRow, row, lostRows.atMs) : row;
      if (newest === survivingRow || !rows.shouldMergeRow({ key, record: newest })) continue;
      changed.set(key, newest);
      if (survivingRow || rows.hasValue(newest)) recovered += 1;
    }
    await rows.table.replace(changed);
  }
  if (recovered > 0) rows.recoveredNamespaces.add(id);
  return recovered;
}

/**
 * Applies a row's intent (a transaction's pending write), if the transaction committed. An intent has not yet raised
 * the version, so it would otherwise lose to a surviving row, while the other keys of its transaction are restored.
 */
export async function withIntentApplied(id: NamespaceId, lostRows: MergedRows, row: Uint8Array): Promise<Uint8Array> {
  if (!isRegisterBytes(row)) return row;
  const state = decodeRegister(row);
  const accepted = await lostRows.applyCommittedIntent(id, state.accepted);
  return accepted === state.accepted ? row : encodeRegister({ ...state, accepted, committed: undefined });
}

/** A register that has accepted "no value" is equivalent to a missing row. */
export function ignoreEmptyRegister(row: Uint8Array | undefined): Uint8Array | undefined {
  return row && isRegisterBytes(row) && !decodeRegister(row).accepted?.value ? undefined : row;
}

/** Picks the newer row by time first, because ballots and version vectors do not order writes across a loss. */
export function newerRowAcrossLoss(survivingRow: Uint8Array, lostRow: Uint8Array, lostAtMs: number): Uint8Array {
  // A lost namespace may have been created again, in another mode.
  if (isRegisterBytes(survivingRow) !== isRegisterBytes(lostRow)) return survivingRow;
  if (!isRegisterBytes(survivingRow))
    return (latestWriteTimeMs(decodeRecord(survivingRow)) ?? 0) > lostAtMs
      ? survivingRow
      : mergeEncodedRows(survivingRow, lostRow);
  const [survivingValue, lostValue] = [survivingRow, lostRow].map((bytes) => decodeRegister(bytes).accepted?.value);
  return (survivingValue?.timeMs ?? 0) > lostAtMs || (survivingValue?.version ?? 0) >= (lostValue?.version ?? 0)
    ? survivingRow
    : lostRow;
}
