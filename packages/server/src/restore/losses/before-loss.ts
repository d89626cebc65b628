import type { NamespaceId } from '@meridian/core/base/ids';
import { HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import type { BackupNamespace, HistoryBreak, MergedRows } from '../merge/merged-rows.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { lossesKnownTo } from './lost-disks.ts';
import { flagLostWrites, flagWritesSinceCut } from './mixed-histories.ts';

/*
 * Chooses the state to restore for a strong namespace in which a majority of some keys' replicas lost their disks. Such
 * a loss (a *break* in history) may leave partial transactions, which the last backups (*copies*) of the lost disks do
 * not repair. So unless clients have written since the loss, a restore uses the last consistent state from before it.
 * If the backup has none, the restore uses the state that survived in the cluster, and reports that.
 */

/** The stores finish their parts of a cut (a transaction-consistent snapshot across stores) within this time. */
const CUT_MS_MAX = 60_000;

/** A restore point: one backup per store. */
type Point = readonly StorePoint[];

/** Reads other states of one namespace. Each method returns `undefined` if the state would lack keys. The caller closes the rows. */
export interface OtherStates {
  /** The latest cut up to `untilMs` for which `isChosen` holds. */
  atCut(isChosen: (cut: Point) => boolean, untilMs: number): Promise<MergedRows | undefined>;
  /** The last copies up to this time, if `isChosen` holds for them. */
  at(atMs: number, isChosen: (point: Point) => boolean): Promise<MergedRows | undefined>;
  /** These copies, without any writes added from lost disks. */
  withoutLost(point: Point): Promise<MergedRows | undefined>;
}

/**
 * `rows` hold a state from after a loss. If that state may have partial transactions, this switches the namespace to a
 * consistent state. With `maySplit`, the caller accepts partial transactions, and only the risks are recorded.
 * Returns whether the namespace is restored with the state that survived a loss.
 */
export async function judgeBreak(
  rows: MergedRows,
  namespace: BackupNamespace,
  states: OtherStates,
  maySplit: boolean,
): Promise<boolean> {
  const { id } = namespace;
  const found = rows.breaks.get(id);
  // Stores remember a loss for longer than the backup keeps the lost disks.
  if (!found) return lossesKnownTo(rows.copies).some(({ namespaces }) => namespaces.includes(id));
  if (found.isWrittenSinceLoss) return true;
  const before = await consistentStateBefore(rows, id, found.disks, states);
  if (!before) {
    const surviving = maySplit ? undefined : await states.withoutLost(rows.point);
    if (surviving) await useSurvivingState(rows, surviving, id, found.disks);
    else rows.risks.add(id, 'no-cut-before-loss', found.disks);
    return surviving !== undefined;
  }
  try {
    await flagWritesSinceCut(id, rows, before, found.disks);
    const usesSurvivingState = before.hasTransactions(id) && (await judgeBreak(before, namespace, states, maySplit));
    const differs = rows.risks.has(id, 'lost-since-cut') || rows.risks.has(id, 'lost-disk');
    if (maySplit || (!differs && before.sourceOf(id) === before)) rows.risks.takeOver(before.risks, id);
    else useStateBeforeLoss(rows, before, id, found.disks);
    return usesSurvivingState;
  } finally {
    if (rows.sourceOf(id) === rows) await before.close();
  }
}

/** The last cut of the lost disks. Their last copies are equivalent to a cut if the namespace had had no transaction yet. */
async function consistentStateBefore(
  rows: MergedRows,
  id: NamespaceId,
  disks: HistoryBreak['disks'],
  states: OtherStates,
): Promise<MergedRows | undefined> {
  const isOfLostDisk = (end: StorePoint): boolean =>
    disks.some(({ point, isBootstrapped }) => isBootstrapped && point.id === end.id && end.atMs <= point.atMs);
  const isBefore = (point: Point): boolean => point.some(isOfLostDisk) && point.every(({ atMs }) => atMs < rows.atMs);
  const lostAtMs = Math.max(...disks.map(({ point }) => point.atMs));
  // Bound the search by time, or the packs from the weeks since the loss would exhaust it.
  const atCut = await states.atCut(isBefore, lostAtMs + CUT_MS_MAX);
  if (atCut) return atCut;
  // The other stores may have finished their copies a little later.
  for (const atMs of [lostAtMs + HOLD_MS_MAX, lostAtMs]) {
    const copied = await states.at(atMs, isBefore);
    if (copied && !copied.hasTransactions(id)) return copied;
    await copied?.close();
  }
  return undefined;
}

/** Takes the namespace from the state `before` the loss of `disks`, and records that the later writes are omitted. */
function useStateBeforeLoss(rows: MergedRows, before: MergedRows, id: NamespaceId, disks: HistoryBreak['disks']): void {
  rows.takeFrom(before, id);
  const { risks, recovered, atMs } = before.sourceOf(id);
  risks.takeOver(rows.risks, id, 'lost-since-cut');
  risks.add(id, 'lost-since-cut', disks);
  risks.recordCut(id, 'lost-since-cut', atMs);
  risks.markLeftOut(id, 'lost-since-cut');
  if (rows.recovered.has(id)) recovered.add(id);
}

/** Takes the namespace from the state that survived the loss, and records that the lost disks' writes are omitted. */
async function useSurvivingState(
  rows: MergedRows,
  surviving: MergedRows,
  id: NamespaceId,
  disks: HistoryBreak['disks'],
): Promise<void> {
  rows.takeFrom(surviving, id);
  surviving.risks.takeOver(rows.risks, id, 'lost-disk-damaged');
  await flagLostWrites(id, surviving, rows, disks);
  surviving.risks.markLeftOut(id, 'no-cut-before-loss');
}
