import type { StorePoint } from '../points/restore-point.ts';

/** A running store's report on its latest backup to the target. */
interface ReportedCopy {
  readonly store: string;
  readonly state: string;
  readonly startedAtMs: number | null;
  readonly records: number;
}

/**
 * The stores that have backed up records beyond the end of what was read. A backup that has lost its newest segments has no
 * gap, so only its store can reveal the loss. The reports must predate the listing of the backup.
 */
export function storesWithLostEnd(
  reports: readonly ReportedCopy[],
  read: readonly Pick<StorePoint, 'store' | 'atMs'>[],
): readonly string[] {
  return reports
    .filter(({ state, records }) => state === 'done' && records > 0)
    .filter(({ store, startedAtMs }) => {
      const ends = read.filter((point) => point.store === store);
      return ends.length > 0 && ends.every(({ atMs }) => atMs < (startedAtMs ?? 0));
    })
    .map(({ store }) => store);
}
