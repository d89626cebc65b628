import type { StoreId } from '@meridian/core/base/ids';
import type { Backup } from '../../ports/backup-target.ts';
import { listClusters } from '../points/listed-clusters.ts';
import { restorePointRange } from '../points/restore-point.ts';

/**
 * One disk's backups, as a line of `meridian backup list`. The inherited fields are the times of the first and last
 * restore point, and the number of restore points.
 */
export interface ListedStore extends ReturnType<typeof restorePointRange> {
  readonly store: StoreId;
  readonly bytes: number;
  /** Clusters that have used the same backup location one after another are numbered in that order. */
  readonly clusterNumber: number;
}

/**
 * Lists the restorable times for each disk that a store has had.
 * @throws BackupTargetError
 */
export async function listStores(location: Backup): Promise<readonly ListedStore[]> {
  return (await listClusters(location)).toReversed().flatMap(({ number, listing }) =>
    [...Map.groupBy(listing.segments, ({ store }) => store)].map(([store, segments]) => ({
      store,
      ...restorePointRange(segments),
      bytes: segments.reduce((sum, { object }) => sum + object.bytes, 0),
      clusterNumber: number,
    })),
  );
}
