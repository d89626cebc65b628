import type { StoreId } from '@meridian/core/ids';
import { BACKUP_FORMAT, BACKUP_MARKER, FIRST_BACKUP_FORMAT, parseSegmentName } from '@meridian/core/wire/backup-names';
import type { ClusterFile } from '../config/cluster-file.ts';
import { databaseOf } from '../config/store-place.ts';
import {
  type Backup,
  type BackupAddress,
  type BackupTarget,
  BackupTargetError,
  type BackupWriter,
  type OpenBackupTarget,
} from '../ports/backup-target.ts';

interface Marker {
  readonly format: number;
  readonly cluster: string;
  /** That of the node that wrote the marker. A cluster knows its stores, so this tells clusters of the same name apart. Old markers lack it. */
  readonly store?: StoreId;
  /** Whether the first copy was encrypted. Then all must be. */
  readonly isEncrypted?: boolean;
}

/** Opens the targets of a cluster's backups, for its nodes. */
export function backupTargetsOf({ cluster, regions, backupTargets, backupPlaces }: ClusterFile): OpenBackupTarget {
  const stores = regions.flatMap(({ nodes }) => nodes.map(({ store }) => store)).filter((store) => !databaseOf(store));
  /** Places that are known to belong to this cluster. They are not checked again. */
  const own = new Set<string>();
  return async ({ target, ...wanted }, writer) => {
    const found = backupTargets.find(({ name }) => name === target);
    if (!found && !/[:/]/.test(target)) throw unknownName(target, backupTargets);
    const { url, ...options } = found ?? { url: target };
    const publicKey = wanted.publicKey ?? found?.publicKey;
    const { ensureAllowed, openBackupTarget } = await import('../adapters/backup/open-target.ts');
    const { CodedBackup } = await import('../adapters/backup/coded-backup.ts');
    await ensureAllowed(url, { stores, places: found ? undefined : backupPlaces });
    const place = await openBackupTarget(url, options);
    const backup = new CodedBackup(place, { publicKey });
    // The marker is the same in all formats. With a higher number, nodes of release 0.3.0 could not add to the backup during an upgrade.
    const marker = { format: FIRST_BACKUP_FORMAT, cluster, store: writer.store, isEncrypted: publicKey !== undefined };
    const { store } = await claim(place, target, marker, writer);
    const whose = `${target} ${store}`;
    if (!own.has(whose)) await ensureOwn(place, target, { cluster, store }, writer);
    own.add(whose);
    return backup;
  };
}

function unknownName(target: string, known: readonly { readonly name: string }[]): BackupTargetError {
  const names = known.length === 0 ? '' : ` It has ${known.map(({ name }) => name).join(', ')}.`;
  const advice = 'For another place, write file:///backups or s3://bucket/prefix.';
  return new BackupTargetError('INVALID', `The cluster file has no backup "${target}".${names} ${advice}`);
}

/** Opens a backup to read it. `identities`: the secret keys, if it is encrypted. @throws BackupTargetError */
export async function openBackup(
  { url, ...options }: BackupAddress,
  identities: readonly string[] = [],
): Promise<Backup> {
  const { openBackupTarget } = await import('../adapters/backup/open-target.ts');
  const { CodedBackup } = await import('../adapters/backup/coded-backup.ts');
  const place = await openBackupTarget(url, { ...options, isRead: true });
  // The marker is the oldest object, so a lifecycle rule of the bucket removes it first.
  if (!(await markerOf(place, url)) && !(await hasSegments(place)))
    throw new BackupTargetError('NOT_FOUND', `There is no backup in ${url}.`);
  return new CodedBackup(place, { identities });
}

async function hasSegments(place: BackupTarget): Promise<boolean> {
  for await (const { name } of place.list('stores/')) if (parseSegmentName(name)) return true;
  return false;
}

/** Marks the target for this cluster. Two clusters must not write to the same one: a restore would mix their data. */
async function claim(place: BackupTarget, target: string, wanted: Marker, writer: BackupWriter): Promise<Marker> {
  const found = await markerOf(place, target);
  if (!found && !writer.mayBegin)
    throw new BackupTargetError(
      'INVALID',
      `This node does not find the backup that another one has just begun in ${target}. All nodes must share this place.`,
    );
  const marker = found ?? (await mark(place, target, wanted, writer));
  const { cluster, isEncrypted } = marker;
  if (cluster !== wanted.cluster)
    throw new BackupTargetError(
      'INVALID',
      `${target} has backups of the cluster "${cluster}". Use another place for "${wanted.cluster}".`,
    );
  if (isEncrypted && !wanted.isEncrypted)
    throw new BackupTargetError(
      'INVALID',
      `The backup ${target} is encrypted. Name the public key with --public-key, or as publicKey in the cluster file.`,
    );
  return marker;
}

/** Checks that it is not another cluster of the same name that has this place. One store that is known is enough. */
async function ensureOwn(
  place: BackupTarget,
  target: string,
  { cluster, store: marked }: { readonly cluster: string; readonly store: StoreId | undefined },
  { knows }: BackupWriter,
): Promise<void> {
  if (marked && knows(marked)) return;
  let isUsed = marked !== undefined;
  for await (const { name } of place.list('stores/')) {
    const store = parseSegmentName(name)?.store;
    if (store && knows(store)) return;
    isUsed ||= store !== undefined;
  }
  if (isUsed)
    throw new BackupTargetError(
      'INVALID',
      `${target} has backups of another cluster that is also called "${cluster}". Use another place. What is there can still be restored.`,
    );
}

/** Marks an empty place, or one of this cluster that has lost its marker. Returns the marker that is there then, perhaps another node's. */
async function mark(place: BackupTarget, target: string, marker: Marker, writer: BackupWriter): Promise<Marker> {
  for await (const { name } of place.list('')) {
    // Another node has marked the target since.
    if (name === BACKUP_MARKER) break;
    if (name.startsWith('stores/') && (await hasSegments(place))) {
      await ensureOwn(place, target, { cluster: marker.cluster, store: undefined }, writer);
      break;
    }
    // The client may name any folder of this machine, so it must not learn what is in there.
    throw new BackupTargetError('INVALID', `${target} has other files. Use an empty place.`);
  }
  await place.write(BACKUP_MARKER, Buffer.from(`${JSON.stringify(marker)}\n`));
  return (await markerOf(place, target)) ?? marker;
}

async function markerOf(place: BackupTarget, target: string): Promise<Marker | undefined> {
  let marker: Marker;
  try {
    marker = JSON.parse(Buffer.from(await place.read(BACKUP_MARKER)).toString('utf8')) as Marker;
  } catch (error) {
    if (error instanceof BackupTargetError && error.problem === 'NOT_FOUND') return undefined;
    if (error instanceof BackupTargetError) throw error;
    throw new BackupTargetError('DAMAGED', `The file ${BACKUP_MARKER} in ${target} is damaged.`, { cause: error });
  }
  if (marker.format > BACKUP_FORMAT)
    throw new BackupTargetError('INVALID', `${target} was written by a newer version of Meridian. Upgrade this one.`);
  return marker;
}
