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

/** At the time that the operator has noted, the last snapshot is minutes old, and the survivor has later transfers. */
export function slowOperatorIsToldTheTime(): Promise<void> {
  return keepsLaws({ ...QUICK, loses: 'majority', slowMs: 300_000 });
}

/** The survivor is idle from the last snapshot until it learns of the loss. That must not make the snapshot look like a later one. */
export function snapshotKnowsNoLaterLoss(): Promise<void> {
  const plot = { ...QUICK, loses: 'majority', isCopiedLast: true, laterMs: 8 * 24 * 3_600_000 } as const;
  return keepsLaws({ ...plot, isContinuous: true }, 16_414);
}

export const FOR_CI = [
  snapshotKnowsNoLaterLoss,
  restoreJoinsNoHalfTransfers,
  restoreForgetsHarmlessLoss,
  slowOperatorIsToldTheTime,
];
