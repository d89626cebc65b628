import { strictEqual } from 'node:assert';
import { type Plot, playRecovery } from '../backups/recoveries.ts';
import { failureOf } from '../kinds.ts';

const QUICK = { isCopiedLast: false, slowMs: 0, goesOn: false, laterMs: 0 };

async function keepsLaws(plot: Plot, seed?: number): Promise<void> {
  const failure = failureOf(await playRecovery(plot, seed));
  strictEqual(failure, undefined, failure);
}

/** One store has the last transfers, and the last copy of the lost one has not. */
export function restoreJoinsNoHalfTransfers(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'only-replica' });
}

/** The weekly full copies lack the keys that were deleted after the loss, and the copies of the lost disks have them. */
export function restoreForgetsHarmlessLoss(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'majority', isCopiedLast: true, goesOn: true, laterMs: 8 * 24 * 3_600_000 });
}

/** At the time that the operator has written down, the last snapshot is minutes old, and the survivor has later transfers. */
export function slowOperatorIsToldTheTime(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'majority', slowMs: 300_000 });
}

/** The survivor is idle from the last snapshot until it learns of the loss. That must not make the snapshot look like a later one. */
export function snapshotKnowsNoLaterLoss(): Promise<void> {
  const plot = { ...QUICK, loses: 'majority', isCopiedLast: true, laterMs: 8 * 24 * 3_600_000 } as const;
  return keepsLaws({ ...plot, isContinuous: true }, 16_414);
}

/** The copies of the lost disks have transfers that the shop has continued without. */
export function latestMomentRestoresBesideLostWrites(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'majority-ahead', isCopiedLast: true, goesOn: true });
}

/** No account shows any longer that the shop has continued without transfers. */
export function rewrittenAccountsHideNoLostTransfers(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'majority-ahead', isCopiedLast: true, goesOn: true, rewritesAll: true });
}

/** The survivor had all transfers, which only its earlier segments show. */
export function rewrittenAccountsShowNoHarmlessLoss(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'majority', isCopiedLast: true, goesOn: true, rewritesAll: true });
}

/** The survivor has transfers that no snapshot from before the loss has, and nobody has written since. */
export function latestMomentRestoresAfterUncopiedTransfers(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'majority' });
}

/** The shop has continued with half a transfer, and the copy of the lost disk is gone. */
export function halfTransferIsToldAfterPruning(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'only-replica', goesOn: true, laterMs: 8 * 24 * 3_600_000, isPruned: true });
}

/** Nobody writes to the bank after the loss, so it needs its last snapshot from before. That lies behind many packs. */
export function snapshotBeforeLossIsFoundAmongPacks(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'only-replica', isContinuous: true, busyMs: 320_000 });
}

/** The accounts were last copied before the first transfer, so the backup has no snapshot from before the loss, and needs none. */
export function copyBeforeFirstTransferIsWhole(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'only-replica', lacksCut: 'first-transfers' });
}

/** The backup shows no whole state from before the loss, and the cluster is healthy again. */
export function latestMomentRestoresWithoutEarlierSnapshot(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'only-replica', isCopiedLast: true, lacksCut: 'failed-cuts' });
}

/** Only the lost disks have seen transfers, so the cluster makes no snapshots after the loss either. */
export function latestMomentRestoresWithoutAnySnapshot(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'majority-ahead', isCopiedLast: true, lacksCut: 'first-transfers' });
}

/** The shop has continued without the lost transfers, and only copies that belong to no snapshot have them. */
export function lostTransfersWithoutSnapshotAreOffered(): Promise<void> {
  return keepsLaws({
    ...QUICK,
    loses: 'majority-ahead',
    isCopiedLast: true,
    goesOn: true,
    lacksCut: 'first-transfers',
  });
}
