import { type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { chainDirectoryOf, firstMsOf } from '@meridian/core/protocol/backup-names';
import { isReadable } from '@meridian/core/replication/stored-record';
import { corruptionSidecarName } from '../../node/backup/copy-sidecars.ts';
import { firstAfterGap, groupByChain, type Segment } from '../../node/backup/listing.ts';
import { type Backup, BackupTargetError } from '../../ports/backup-target.ts';
import type { Observer } from '../contract/dependencies.ts';
import { RestoreRejected } from '../contract/restore-errors.ts';
import { type ListedCluster, listClusters } from '../points/listed-clusters.ts';
import { readSegments } from '../points/read-segments.ts';
import { restorePointRange } from '../points/restore-point.ts';

// A backup consists of *segments*: objects that hold rows of one store. A *copy*, also called a chain, is the series of
// segments that make up one full backup of a store and its increments. Each segment names its copy in the field `copy`,
// by the time at which the full backup began. So any one segment can identify a whole copy.

/** A copy with a segment that is missing or unreadable. */
export interface CorruptCopy {
  readonly store: StoreName;
  /** The first unreadable object. `undefined` if an object is missing from the listing. */
  readonly object: string | undefined;
  /**
   * The corruption affects the store's restore points from `fromMs` until a later copy was completed
   * (`untilMs`, which is `undefined` if there is none yet).
   */
  readonly fromMs: number;
  readonly untilMs: number | undefined;
  /** Whether the target accepted the marker object that asks the store's node for a new copy. */
  readonly isReported: boolean;
}

export interface VerificationResult {
  readonly objects: number;
  readonly records: number;
  readonly bytes: number;
  readonly corruptCopies: readonly CorruptCopy[];
}

/**
 * Implements `meridian backup verify`: reads a whole backup, and reports each corrupt copy to the node that writes it.
 * @throws RestoreRejected, and any error of `readSegments`
 */
export async function verifyBackup(location: Backup, observer: Observer): Promise<VerificationResult> {
  const clusters = (await listClusters(location)).filter(({ listing }) => listing.segments.some(({ isEnd }) => isEnd));
  if (clusters.length === 0) throw new RestoreRejected({ kind: 'no-complete-copy', atMs: 0, firstMs: undefined });
  const sum = { objects: 0, records: 0, bytes: 0, corruptCopies: [] as CorruptCopy[] };
  // Several clusters may have used the backup location, one after another. The latest is listed first.
  for (const [at, cluster] of clusters.entries()) {
    const laterClusterSegments = clusters.slice(0, at).flatMap(({ listing }) => listing.segments);
    const { objects, records, bytes, corruptCopies } = await verifyCluster(cluster, laterClusterSegments, observer);
    sum.objects += objects;
    sum.records += records;
    sum.bytes += bytes;
    sum.corruptCopies.push(...corruptCopies);
  }
  return sum;
}

/** `laterClusterSegments` are the segments of the clusters that have since taken over the backup location. */
async function verifyCluster(
  { backup, listing: { segments } }: ListedCluster,
  laterClusterSegments: readonly Segment[],
  observer: Observer,
): Promise<VerificationResult> {
  // The earliest corruption in each copy, by the copy's directory. An entry's `copy` is a segment that identifies it.
  const corruptionByCopy = new Map<
    string,
    { readonly copy: Segment; readonly fromMs: number; readonly object?: string }
  >();
  // First pass: find missing segments, which leave a gap in a copy's sequence numbers.
  for (const copy of groupByChain(segments)) {
    const next = firstAfterGap(copy);
    // When the missing segments were written is unknown, but it was after the preceding segment.
    if (next)
      corruptionByCopy.set(chainDirectoryOf(next), {
        copy: next,
        fromMs: copy[copy.indexOf(next) - 1]?.atMs ?? next.copy,
      });
  }
  const bytes = segments.reduce((sum, { object }) => sum + object.bytes, 0);
  const progress = observer.progress('read', bytes);
  let [bytesRead, records, corruptRecords] = [0, 0, 0];
  try {
    // Second pass: read every segment. Nodes archive segments in *packs*, and `readSegments` would fall back from a
    // corrupt pack to the `originals`, if they still exist. A lifecycle rule of the bucket may remove the originals,
    // so the fallback is disabled here, and the pack is reported.
    const withoutOriginals = segments.map((segment) => ({ ...segment, originals: [] }));
    for await (const { segment, rows, bytes: segmentBytes } of readSegments(backup, withoutOriginals)) {
      // `rows` is `undefined` if the segment is missing or corrupt.
      const fromMs = firstMsOf(segment);
      if (!rows && fromMs < (corruptionByCopy.get(chainDirectoryOf(segment))?.fromMs ?? Number.POSITIVE_INFINITY))
        corruptionByCopy.set(chainDirectoryOf(segment), { copy: segment, fromMs, object: segment.object.name });
      records += rows?.length ?? 0;
      corruptRecords += rows?.filter(({ record }) => !isReadable(record)).length ?? 0;
      bytesRead += segmentBytes;
      progress.update(Math.floor(bytesRead), records);
    }
  } finally {
    progress.stop();
  }
  if (corruptRecords > 0) await observer.warn({ kind: 'records-damaged', records: corruptRecords });
  const corruptCopies: CorruptCopy[] = [];
  for (const { copy, object, fromMs } of corruptionByCopy.values()) {
    const store = storeNameOf(copy.store);
    // The corruption's effect ends at the first restore point of a copy that began later, or of a later cluster.
    const laterCopySegments = segments.filter((one) => storeNameOf(one.store) === store && one.copy > copy.copy);
    const untilMs = restorePointRange([...laterCopySegments, ...laterClusterSegments]).fromMs ?? undefined;
    corruptCopies.push({ store, object, fromMs, untilMs, isReported: await writeCorruptionMarker(backup, copy) });
  }
  return { objects: segments.length, records, bytes, corruptCopies };
}

/**
 * Writes the marker that asks the store's node for a new copy. Returns `false` if that fails, as it does if whoever
 * verifies the backup has only read permission.
 */
async function writeCorruptionMarker({ target }: Backup, copy: Segment): Promise<boolean> {
  try {
    await target.write(
      corruptionSidecarName(copy),
      Buffer.from('"meridian backup verify" has found damage in this copy.\n'),
    );
    return true;
  } catch (error) {
    if (error instanceof BackupTargetError) return false;
    throw error;
  }
}
