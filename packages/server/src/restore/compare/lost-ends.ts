import type { StorePoint } from '../points/restore-point.ts';

/** What a running store says about its latest copy to the target. */
interface ReportedCopy {
  readonly store: string;
  readonly state: string;
  readonly startedAtMs: number | null;
  readonly records: number;
}

/**
 * The stores that have copied records after the end of what was read. A copy that has lost its newest segments has no gap, so only its
 * store can tell. The reports must be from before the backup was listed.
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
