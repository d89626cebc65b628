import { type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { folderOf } from '@meridian/core/protocol/backup-names';
import { isReadable } from '@meridian/core/replication/stored-record';
import { damageName } from '../node/backup/copy-notes.ts';
import { copiesOf, isChain, type Segment } from '../node/backup/listing.ts';
import { type Backup, BackupTargetError } from '../ports/backup-target.ts';
import { type ListedCluster, listClusters } from './listed-clusters.ts';
import { readSegments } from './read-segments.ts';
import { RestoreRefused } from './restore-errors.ts';
import type { Observer } from './surroundings.ts';

/** A copy of a store that is not whole. */
export interface DamagedCopy {
  readonly store: StoreName;
  /** The first object that cannot be read. `undefined` if one is missing from the list. */
  readonly object: string | undefined;
  /** Whether the target has taken the note that asks the store's node for a new copy. */
  readonly isReported: boolean;
}

export interface Verified {
  readonly objects: number;
  readonly records: number;
  readonly bytes: number;
  readonly damage: readonly DamagedCopy[];
}

/** Reads all of a backup, and reports each damaged copy to the node that makes it. @throws RestoreRefused, and as `readSegments` */
export async function verifyBackup(place: Backup, observer: Observer): Promise<Verified> {
  const clusters = (await listClusters(place)).filter(({ listing }) => listing.segments.some(({ isEnd }) => isEnd));
  if (clusters.length === 0) throw new RestoreRefused({ kind: 'no-complete-copy', atMs: 0, firstMs: undefined });
  const sum = { objects: 0, records: 0, bytes: 0, damage: [] as DamagedCopy[] };
  for (const cluster of clusters) {
    const { objects, records, bytes, damage } = await verifyCluster(cluster, observer);
    sum.objects += objects;
    sum.records += records;
    sum.bytes += bytes;
    sum.damage.push(...damage);
  }
  return sum;
}

async function verifyCluster({ backup, listing: { segments } }: ListedCluster, observer: Observer): Promise<Verified> {
  const broken = new Map<string, { readonly copy: Segment; readonly object?: string }>();
  for (const copy of copiesOf(segments))
    if (copy[0] && !isChain(copy)) broken.set(folderOf(copy[0]), { copy: copy[0] });
  const bytes = segments.reduce((sum, { object }) => sum + object.bytes, 0);
  const progress = observer.progress('read', bytes);
  let [done, records, damaged] = [0, 0, 0];
  try {
    // A damaged pack is reported even if its originals could stand in, because a rule of the bucket may remove them first.
    const alone = segments.map((segment) => ({ ...segment, originals: [] }));
    for await (const { segment, rows, bytes: share } of readSegments(backup, alone)) {
      if (!rows && !broken.has(folderOf(segment)))
        broken.set(folderOf(segment), { copy: segment, object: segment.object.name });
      records += rows?.length ?? 0;
      damaged += rows?.filter(({ record }) => !isReadable(record)).length ?? 0;
      done += share;
      progress.update(Math.floor(done), records);
    }
  } finally {
    progress.stop();
  }
  if (damaged > 0) await observer.warn({ kind: 'records-damaged', records: damaged });
  const damage: DamagedCopy[] = [];
  for (const { copy, object } of broken.values())
    damage.push({ store: storeNameOf(copy.store), object, isReported: await report(backup, copy) });
  return { objects: segments.length, records, bytes, damage };
}

/** Whoever verifies a backup may have only the right to read it. */
async function report({ target }: Backup, copy: Segment): Promise<boolean> {
  try {
    await target.write(damageName(copy), Buffer.from('"meridian backup verify" has found damage in this copy.\n'));
    return true;
  } catch (error) {
    if (error instanceof BackupTargetError) return false;
    throw error;
  }
}
