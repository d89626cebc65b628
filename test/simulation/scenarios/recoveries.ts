import { strictEqual } from 'node:assert';
import { type Plot, playRecovery } from '../backups/recoveries.ts';
import { failureOf } from '../kinds.ts';

const QUICK = { isCopiedLast: false, slowMs: 0, goesOn: false, laterMs: 0 };

async function keepsLaws(plot: Plot): Promise<void> {
  const failure = failureOf(await playRecovery(plot));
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

export const FOR_CI = [restoreJoinsNoHalfTransfers, restoreForgetsHarmlessLoss, slowOperatorIsToldTheTime];
