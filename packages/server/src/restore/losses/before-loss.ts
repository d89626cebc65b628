import type { NamespaceId } from '@meridian/core/base/ids';
import { HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import type { BackupNamespace, HistoryBreak, MergedRows } from '../merge/merged-rows.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { lossesKnownTo } from './lost-disks.ts';
import { flagLostWrites, flagWritesSinceCut } from './mixed-histories.ts';

/*
 * A transaction writes keys A and B, and then a majority of B's replicas lose their disks. The cluster now has half of
 * the transaction. The last backups (*copies*) of the lost disks do not repair that, because they may predate it.
 * This file chooses what to restore for a strong namespace after such a loss (a *break* in its history):
 * - If clients have written since the loss: the state that survived in the cluster.
 * - Otherwise: the last consistent state from before the loss.
 * - If the backup has no such state: the state that survived, and the restore reports that.
 */

/** The stores finish their parts of a cut (a transaction-consistent snapshot across stores) within this time. */
const CUT_MS_MAX = 60_000;

/** A restore point. Each `StorePoint` is the backup of one disk (`id`) up to a time (`atMs`). */
type Point = readonly StorePoint[];

/** Reads other states of one namespace. Each method returns `undefined` if the state would lack keys. The caller closes the rows. */
export interface StateReader {
  /** The latest cut up to `untilMs` for which `isChosen` holds. */
  readLatestCut(isChosen: (cut: Point) => boolean, untilMs: number): Promise<MergedRows | undefined>;
  /** The last copies up to this time, if `isChosen` holds for them. */
  readAtTime(atMs: number, isChosen: (point: Point) => boolean): Promise<MergedRows | undefined>;
  /** These copies, without any writes added from lost disks. */
  readWithoutLostDisks(point: Point): Promise<MergedRows | undefined>;
}

/**
 * `rows` are the merged copies at a restore point after a loss, plus the writes recovered from the lost disks. If they
 * may have partial transactions, this switches the namespace to one of the three states listed at the top, and records
 * the risks (reasons why the result may be wrong). With `allowsPartialTransactions`, it only records the risks.
 * After a switch, `rows.rowsForNamespace(id)` returns the other state, instead of `rows` itself.
 * Returns whether the namespace is restored with the state that survived a loss.
 */
export async function chooseStateAfterLoss(
  rows: MergedRows,
  namespace: BackupNamespace,
  states: StateReader,
  allowsPartialTransactions: boolean,
): Promise<boolean> {
  const { id } = namespace;
  // The namespace's latest break. Its `disks` are the last copies of the lost disks.
  const found = rows.historyBreaks.get(id);
  // No break is found once the lost disks' backups have been pruned. The other stores still remember the loss.
  if (!found) return lossesKnownTo(rows.copies).some(({ namespaces }) => namespaces.includes(id));
  if (found.isWrittenSinceLoss) return true;
  const before = await consistentStateBefore(rows, id, found.disks, states);
  if (!before) {
    const survivingState = allowsPartialTransactions ? undefined : await states.readWithoutLostDisks(rows.storePoints);
    if (survivingState) await useSurvivingState(rows, survivingState, id, found.disks);
    else rows.risks.add(id, 'no-cut-before-loss', found.disks);
    return survivingState !== undefined;
  }
  try {
    // Records the risk `lost-since-cut` for each key that differs between `rows` and the state before the loss.
    await flagWritesSinceCut(id, rows, before, found.disks);
    // The state before this loss may itself follow an earlier loss.
    const usesSurvivingState =
      before.hasTransactions(id) && (await chooseStateAfterLoss(before, namespace, states, allowsPartialTransactions));
    // The risk `lost-disk` marks keys that only a lost disk's copy has, and that may have been deleted since.
    const differsFromCut = rows.risks.has(id, 'lost-since-cut') || rows.risks.has(id, 'lost-disk');
    // `rows` can stay in use if they equal `before`, and no earlier loss has switched `before` to yet another state.
    if (allowsPartialTransactions || (!differsFromCut && before.rowsForNamespace(id) === before))
      rows.risks.adoptFrom(before.risks, id);
    else useStateBeforeLoss(rows, before, id, found.disks);
    return usesSurvivingState;
  } finally {
    // If `rows` has switched to `before`, closing `rows` will close `before` too.
    if (rows.rowsForNamespace(id) === rows) await before.close();
  }
}

/**
 * Reads the last cut in which a lost disk took part. Without one, it reads the stores' last copies from before the
 * loss, which are consistent too if the namespace had no transaction until then.
 */
async function consistentStateBefore(
  rows: MergedRows,
  id: NamespaceId,
  disks: HistoryBreak['disks'],
  states: StateReader,
): Promise<MergedRows | undefined> {
  const isOfLostDisk = (end: StorePoint): boolean =>
    disks.some(({ point, isBootstrapped }) => isBootstrapped && point.id === end.id && end.atMs <= point.atMs);
  const isBeforeLoss = (point: Point): boolean =>
    point.some(isOfLostDisk) && point.every(({ atMs }) => atMs < rows.atMs);
  const lostAtMs = Math.max(...disks.map(({ point }) => point.atMs));
  // The search opens only a few archives of older backups. Bound it by time, or it would open those since the loss.
  const atCut = await states.readLatestCut(isBeforeLoss, lostAtMs + CUT_MS_MAX);
  if (atCut) return atCut;
  // The other stores may have finished their copies a little after the lost disks. `HOLD_MS_MAX`, the longest time for
  // which a store delays transactions during a cut, bounds that difference.
  for (const atMs of [lostAtMs + HOLD_MS_MAX, lostAtMs]) {
    const stateAtLoss = await states.readAtTime(atMs, isBeforeLoss);
    if (stateAtLoss && !stateAtLoss.hasTransactions(id)) return stateAtLoss;
    await stateAtLoss?.close();
  }
  return undefined;
}

/** Takes the namespace from the state `before` the loss of `disks`, and records that the later writes are omitted. */
function useStateBeforeLoss(rows: MergedRows, before: MergedRows, id: NamespaceId, disks: HistoryBreak['disks']): void {
  rows.switchNamespaceTo(before, id);
  // `recoveredNamespaces` lists the namespaces that include writes from lost disks.
  const { risks, recoveredNamespaces, atMs } = before.rowsForNamespace(id);
  risks.adoptFrom(rows.risks, id, 'lost-since-cut');
  risks.add(id, 'lost-since-cut', disks);
  risks.recordCut(id, 'lost-since-cut', atMs);
  risks.markWritesOmitted(id, 'lost-since-cut');
  if (rows.recoveredNamespaces.has(id)) recoveredNamespaces.add(id);
}

/** Takes the namespace from the state that survived the loss, and records that the lost disks' writes are omitted. */
async function useSurvivingState(
  rows: MergedRows,
  survivingState: MergedRows,
  id: NamespaceId,
  disks: HistoryBreak['disks'],
): Promise<void> {
  rows.switchNamespaceTo(survivingState, id);
  survivingState.risks.adoptFrom(rows.risks, id, 'lost-disk-damaged');
  await flagLostWrites(id, survivingState, rows, disks);
  survivingState.risks.markWritesOmitted(id, 'no-cut-before-loss');
}
