import { removeAll } from '../../node/backup/concurrent-requests.ts';
import { namesToPrune } from '../../node/backup/copy-sidecars.ts';
import type { Segment } from '../../node/backup/listing.ts';
import type { Backup } from '../../ports/backup-target.ts';
import type { Observer } from '../contract/dependencies.ts';
import { listClusters } from '../points/listed-clusters.ts';

export interface PruneTotals {
  readonly objects: number;
  readonly bytes: number;
}

/**
 * Removes the objects that no restore point since `fromMs` needs. `confirm` can abort by throwing.
 * @throws BackupTargetError
 */
export async function pruneBackup(
  location: Backup,
  fromMs: number,
  confirm: (pruned: PruneTotals) => Promise<void>,
  observer: Observer,
): Promise<PruneTotals> {
  const removalsPerCluster = (await listClusters(location)).map(({ backup, listing }) => {
    const names = namesToPrune(listing, fromMs);
    const namesToRemove = new Set(names);
    const bytesOf = ({ object }: Segment): number => (namesToRemove.has(object.name) ? object.bytes : 0);
    // A segment is one backup object. `packed` are the segments that an archive also contains.
    const bytes = [...listing.segments, ...listing.packed].reduce((sum, segment) => sum + bytesOf(segment), 0);
    return { target: backup.target, names, bytes };
  });
  const objects = removalsPerCluster.reduce((sum, { names }) => sum + names.length, 0);
  const pruned = { objects, bytes: removalsPerCluster.reduce((sum, { bytes }) => sum + bytes, 0) };
  if (objects === 0) return pruned;
  await confirm(pruned);
  const progress = observer.progress('removed', objects);
  let removedSoFar = 0;
  try {
    for (const { target, names } of removalsPerCluster) {
      await removeAll(target, names, (removed) => progress.update(removedSoFar + removed, removedSoFar + removed));
      removedSoFar += names.length;
    }
  } finally {
    progress.stop();
  }
  return pruned;
}
