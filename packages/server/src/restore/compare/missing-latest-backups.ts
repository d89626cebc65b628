import type { StorePoint } from '../points/restore-point.ts';

/** A running store's report on its latest backup to the target. */
interface BackupReport {
  readonly store: string;
  readonly state: string;
  readonly startedAtMs: number | null;
  readonly records: number;
}

/**
 * Names the stores whose newest backup objects are missing: a store reports that it completed a backup that began at
 * 12:00, but its last restore point in the backup target is from 11:00. Objects that are missing at the end
 * leave no gap in the backup, so only the store can reveal them.
 * The reports must have been fetched before the backup was listed.
 */
export function storesMissingLatestBackup(
  reports: readonly BackupReport[],
  restorePoints: readonly Pick<StorePoint, 'store' | 'atMs'>[],
): readonly string[] {
  return reports
    .filter(({ state, records }) => state === 'done' && records > 0)
    .filter(({ store, startedAtMs }) => {
      const storePoints = restorePoints.filter((point) => point.store === store);
      return storePoints.length > 0 && storePoints.every(({ atMs }) => atMs < (startedAtMs ?? 0));
    })
    .map(({ store }) => store);
}
