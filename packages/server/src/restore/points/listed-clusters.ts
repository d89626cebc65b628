import { backupOfCluster, listClusterNumbers } from '../../node/backup/cluster-directories.ts';
import { type BackupListing, listBackup } from '../../node/backup/listing.ts';
import type { Backup } from '../../ports/backup-target.ts';
import { RestoreRejected } from '../contract/restore-errors.ts';
import { restorePointRange } from './restore-point.ts';

/** One of the clusters that have successively written to a backup location. */
export interface ListedCluster {
  readonly number: number;
  readonly backup: Backup;
  readonly listing: BackupListing;
}

/**
 * Lists the objects of each cluster in a backup location, latest cluster first.
 * @throws BackupTargetError
 */
export async function listClusters(location: Backup): Promise<readonly ListedCluster[]> {
  const list = async (number: number): Promise<ListedCluster> => {
    const backup = backupOfCluster(location, number);
    return { number, backup, listing: await listBackup(backup.target) };
  };
  return Promise.all((await listClusterNumbers(location.target)).map(list));
}

/**
 * Chooses the cluster with the number `wanted`, or else the latest cluster that had a restore point by this time. If an
 * earlier cluster kept writing concurrently with it, the choice is ambiguous: either may be a test clone.
 * @throws RestoreRejected
 */
export function chooseClusterAt(clusters: readonly ListedCluster[], timeMs: number, wanted?: number): ListedCluster {
  if (wanted !== undefined) {
    const found = clusters.find(({ number }) => number === wanted);
    if (found) return found;
    throw new RestoreRejected({
      kind: 'no-such-cluster',
      number: wanted,
      found: clusters.map(({ number }) => number).toReversed(),
    });
  }
  const startedClusters = clusters.filter((cluster) => firstMsOf(cluster) <= timeMs);
  const [latest, ...earlierClusters] = startedClusters;
  if (!latest)
    return clusters.findLast((cluster) => Number.isFinite(firstMsOf(cluster))) ?? (clusters[0] as ListedCluster);
  const concurrentCluster = earlierClusters.find(({ listing }) =>
    listing.segments.some(({ atMs }) => atMs > firstMsOf(latest) && atMs <= timeMs),
  );
  if (concurrentCluster)
    throw new RestoreRejected({ kind: 'two-clusters', numbers: [concurrentCluster.number, latest.number] });
  return latest;
}

/** The clusters that came after this one, and have a restore point. */
export function numbersOfClustersAfter(clusters: readonly ListedCluster[], number: number): readonly number[] {
  return clusters.flatMap((later) => (later.number > number && Number.isFinite(firstMsOf(later)) ? later.number : []));
}

/** The time of the cluster's first restore point, or infinity if it has none. */
const firstMsOf = ({ listing }: ListedCluster): number =>
  restorePointRange(listing.segments).fromMs ?? Number.POSITIVE_INFINITY;
