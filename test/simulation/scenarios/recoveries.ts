import { playRecovery } from '../backups/recoveries.ts';

const QUICK = { isCopiedLast: false, slowMs: 0, goesOn: false, laterMs: 0 };

/** One store has the last transfers, and the last copy of the lost one has not. */
export function restoreJoinsNoHalfTransfers(): Promise<void> {
  return playRecovery({ ...QUICK, loses: 'only-replica' });
}

/** The weekly full copies lack the keys that were deleted after the loss, and the copies of the lost disks have them. */
export function restoreForgetsHarmlessLoss(): Promise<void> {
  return playRecovery({ ...QUICK, loses: 'majority', isCopiedLast: true, goesOn: true, laterMs: 8 * 24 * 3_600_000 });
}

/** At the time that the operator has noted, the last snapshot is minutes old, and the survivor has later transfers. */
export function slowOperatorIsToldTheTime(): Promise<void> {
  return playRecovery({ ...QUICK, loses: 'majority', slowMs: 300_000 });
}

export const FOR_CI = [restoreJoinsNoHalfTransfers, restoreForgetsHarmlessLoss, slowOperatorIsToldTheTime];
