import type { NamespaceId } from '@meridian/core/base/ids';
import { HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import type { BackupNamespace, HistoryBreak, MergedRows } from '../merge/merged-rows.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { lossesKnownTo } from './lost-disks.ts';
import { flagLostWrites, flagWritesSinceCut } from './mixed-histories.ts';

/*
 * A loss may leave parts of transactions, and the last copies of the lost disks do not mend them. So until clients go on with what is left,
 * the last whole state from before the loss takes its place. If the backup has none, a restore gives what the cluster has, and says so.
 */

/** The stores end their parts of a cut within this time. */
const CUT_MS_MAX = 60_000;

type Point = readonly StorePoint[];

/** Reads other states of one namespace. Each gives `undefined` if it would lack keys. The caller closes the rows. */
export interface OtherStates {
  /** The latest cut up to `untilMs` that `isChosen`. */
  atCut(isChosen: (cut: Point) => boolean, untilMs: number): Promise<MergedRows | undefined>;
  /** The last copies up to this time, if they are chosen. */
  at(atMs: number, isChosen: (point: Point) => boolean): Promise<MergedRows | undefined>;
  /** These copies, to which no lost disk adds its writes. */
  withoutLost(point: Point): Promise<MergedRows | undefined>;
}

/**
 * Lets `rows`, which have a state from after a loss, take the namespace from another state if they have to. With `maySplit`, they only note
 * their doubts. Returns whether the namespace is restored with what a loss has left.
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
    const left = maySplit ? undefined : await states.withoutLost(rows.point);
    if (left) await useSurvivingState(rows, left, id, found.disks);
    else rows.risks.add(id, 'no-cut-before-loss', found.disks);
    return left !== undefined;
  }
  try {
    await flagWritesSinceCut(id, rows, before, found.disks);
    const hasGoneOn = before.hasTransactions(id) && (await judgeBreak(before, namespace, states, maySplit));
    const differs = rows.risks.has(id, 'lost-since-cut') || rows.risks.has(id, 'lost-disk');
    if (maySplit || (!differs && before.sourceOf(id) === before)) rows.risks.takeOver(before.risks, id);
    else useStateBeforeLoss(rows, before, id, found.disks);
    return hasGoneOn;
  } finally {
    if (rows.sourceOf(id) === rows) await before.close();
  }
}

/** The last cut of the lost disks. Their last copies are as good as a cut if the namespace had had no transaction yet. */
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
  // Otherwise the packs of the weeks since would use up the search.
  const atCut = await states.atCut(isBefore, lostAtMs + CUT_MS_MAX);
  if (atCut) return atCut;
  // The other stores may have ended their copies a little later.
  for (const atMs of [lostAtMs + HOLD_MS_MAX, lostAtMs]) {
    const copied = await states.at(atMs, isBefore);
    if (copied && !copied.hasTransactions(id)) return copied;
    await copied?.close();
  }
  return undefined;
}

/** Takes the namespace from `before` the loss of `disks`, and notes that the writes since are left out. */
function useStateBeforeLoss(rows: MergedRows, before: MergedRows, id: NamespaceId, disks: HistoryBreak['disks']): void {
  rows.takeFrom(before, id);
  const { risks, recovered, atMs } = before.sourceOf(id);
  risks.takeOver(rows.risks, id, 'lost-since-cut');
  risks.add(id, 'lost-since-cut', disks);
  risks.recordCut(id, 'lost-since-cut', atMs);
  risks.markLeftOut(id, 'lost-since-cut');
  if (rows.recovered.has(id)) recovered.add(id);
}

/** Takes the namespace from what the loss has `left`, and notes that the writes of the lost disks are left out. */
async function useSurvivingState(
  rows: MergedRows,
  left: MergedRows,
  id: NamespaceId,
  disks: HistoryBreak['disks'],
): Promise<void> {
  rows.takeFrom(left, id);
  left.risks.takeOver(rows.risks, id, 'lost-disk-damaged');
  await flagLostWrites(id, left, rows, disks);
  left.risks.markLeftOut(id, 'no-cut-before-loss');
}
