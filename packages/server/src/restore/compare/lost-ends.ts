import type { StorePoint } from '../points/restore-point.ts';

/** A running store's report on its latest backup to the target. */
interface ReportedCopy {
  readonly store: string;
  readonly state: string;
  readonly startedAtMs: number | null;
  readonly records: number;
}

/**
 * Names the stores whose newest backup objects are missing: they report a finished backup that is later than anything
 * that was `read` from the target. Such a loss leaves no gap in the backup, so only the store can reveal it.
 * The reports must have been fetched before the backup was listed.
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
