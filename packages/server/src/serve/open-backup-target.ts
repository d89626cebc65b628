import type { StoreId } from '@meridian/core/base/ids';
import {
  BACKUP_FORMAT,
  BACKUP_MARKER,
  FIRST_BACKUP_FORMAT,
  parseSegmentName,
} from '@meridian/core/protocol/backup-names';
import type { ClusterFile } from '../config/cluster-file.ts';
import { databaseIdentityOf } from '../config/store-location.ts';
import { listClusterNumbers, parseClusterNumber, targetOfCluster } from '../node/backup/cluster-directories.ts';
import { isWriterEntry } from '../node/backup/writer-log.ts';
import {
  type Backup,
  type BackupAddress,
  type BackupTarget,
  BackupTargetError,
  type BackupWriter,
  type OpenBackupTarget,
} from '../ports/backup-target.ts';

/*
 * Opens a backup location (a directory or bucket) for writing or reading. Two clusters must not write to the same
 * backup, so a *marker* file records which cluster owns it. A cluster that replaces another of the same name, as after
 * a full restore, may take over the location. It then gets the next *cluster number*, and its own subdirectory with a
 * marker.
 * `target` is the name or URL that the operator gave, and `writer` describes the node that wants to back up.
 */

/** The contents of the marker file. */
interface Marker {
  readonly format: number;
  readonly cluster: string;
  /**
   * The store of the node that wrote the marker. A cluster knows its stores, so this distinguishes
   * clusters with the same name. Old markers lack it.
   */
  readonly store?: StoreId;
  /** Whether the first backup was encrypted. */
  readonly isEncrypted?: boolean;
}

/** A marker never changes, so this object records that a location which began unencrypted is encrypted now. */
const ENCRYPTED_SINCE = 'stores/_encrypted';

/** Opens a cluster's backup targets, for its nodes. */
export function createBackupTargetOpener({
  cluster,
  regions,
  backupTargets,
  backupPlaces,
}: ClusterFile): OpenBackupTarget {
  const stores = regions
    .flatMap(({ nodes }) => nodes.map(({ store }) => store))
    .filter((store) => !databaseIdentityOf(store));
  /** This cluster's number in each backup location that it has used. */
  const numbers = new Map<string, number>();
  return async ({ target, ...wanted }, writer) => {
    const found = backupTargets.find(({ name }) => name === target);
    if (!found && !/[:/]/.test(target)) throw unknownTargetError(target, backupTargets);
    const { url, ...options } = found ?? { url: target };
    const publicKey = wanted.publicKey ?? found?.publicKey;
    const { ensureAllowed, isAtOrBelow, openBackupTarget } = await import('../adapters/backup/open-target.ts');
    const { CodedBackup } = await import('../adapters/backup/coded-backup.ts');
    // A URL that is not a named target of the cluster file is checked against its allowed locations (`backupPlaces`).
    await ensureAllowed(url, { stores, places: found ? undefined : backupPlaces });
    for (const known of found || wanted.region === undefined ? [] : backupTargets)
      if (known.region !== wanted.region && (await isAtOrBelow(url, known.url))) throw otherRegionError(known);
    const location = await openBackupTarget(url, options);
    // The marker is the same in all formats, so it states the first. With a number above its own, a node of the
    // previous release could not add to the backup.
    const marker = { format: FIRST_BACKUP_FORMAT, cluster, store: writer.store, isEncrypted: publicKey !== undefined };
    const number = await resolveClusterNumber(location, target, marker, writer, numbers.get(url));
    const clusterDirectory = targetOfCluster(location, number);
    const { store, isEncrypted } = await ensureMarker(clusterDirectory, target, marker, writer);
    // Another cluster may have marked the location concurrently.
    if (!(await belongsToWritersCluster(clusterDirectory, store, writer)))
      throw usedByAnotherClusterError(target, cluster);
    numbers.set(url, number);
    const backup = new CodedBackup(clusterDirectory, { publicKey });
    // One request with a key must not lock out a continuous backup that has none.
    const isScheduledInPlain = backupTargets.some((one) => one.url === url && one.publicKey === undefined);
    if (marker.isEncrypted && !isEncrypted && !isScheduledInPlain && !(await clusterDirectory.has(ENCRYPTED_SINCE)))
      await clusterDirectory.write(ENCRYPTED_SINCE, Buffer.from('\n'));
    return backup;
  };
}

/**
 * The number of the writer's cluster in this location. If a former cluster of the same name has used
 * the location, the writer's cluster may get the next number.
 */
async function resolveClusterNumber(
  location: BackupTarget,
  target: string,
  wanted: Marker,
  writer: BackupWriter,
  cachedNumber: number | undefined,
): Promise<number> {
  const numbers = cachedNumber === undefined ? await listClusterNumbers(location) : [cachedNumber];
  let latest: Marker | undefined;
  for (const number of numbers) {
    const clusterDirectory = targetOfCluster(location, number);
    const marker = await readMarker(clusterDirectory, target);
    const hasOtherName = marker && !(await hasClusterName(clusterDirectory, marker, wanted.cluster));
    if (await belongsToWritersCluster(clusterDirectory, marker?.store, writer, numbers.length === 1 && !hasOtherName)) {
      if (hasOtherName) await recordClusterRename(clusterDirectory, target, marker, wanted, writer);
      return number;
    }
    if (hasOtherName && !latest) throw otherClusterNameError(target, marker, wanted);
    latest ??= marker;
  }
  if (cachedNumber !== undefined) return resolveClusterNumber(location, target, wanted, writer, undefined);
  // The location belongs to another cluster. `mayTakeOver` means that this cluster may take over from that one.
  if (!writer.mayTakeOver) throw usedByAnotherClusterError(target, wanted.cluster);
  const latestNumber = Math.max(...numbers);
  await ensureEncrypted(targetOfCluster(location, latestNumber), target, latest, wanted);
  return latestNumber + 1;
}

/**
 * A marker never changes, so each later name of its cluster is recorded in a separate object. That object is under
 * `stores/`, because even restricted credentials for a backup have access there.
 */
const renameObjectName = (cluster: string): string => `stores/_renamed/${cluster}`;

async function hasClusterName(location: BackupTarget, marker: Marker, cluster: string): Promise<boolean> {
  return marker.cluster === cluster || location.has(renameObjectName(cluster));
}

/**
 * Continues the backup of a renamed cluster. A clone that was given another name looks the same, so an
 * operator must request this explicitly.
 */
async function recordClusterRename(
  location: BackupTarget,
  target: string,
  found: Marker,
  wanted: Marker,
  writer: BackupWriter,
): Promise<void> {
  if (!writer.mayTakeOver)
    throw new BackupTargetError(
      'INVALID',
      `This backup belongs to the cluster "${found.cluster}". If you have renamed that cluster, run "meridian backup create ${target} --take-over". If this cluster is a clone of it, back up to another location.`,
    );
  if (await writer.isBehind?.(location))
    throw new BackupTargetError(
      'INVALID',
      `${target} has a newer backup of this node's store, written from another disk, so this cluster may be a clone of "${found.cluster}". Use another location. If this node's disk was replaced or rolled back, send the command to another node.`,
    );
  await ensureEncrypted(location, target, found, wanted);
  await location.write(renameObjectName(wanted.cluster), Buffer.from('\n'));
}

function unknownTargetError(target: string, known: readonly { readonly name: string }[]): BackupTargetError {
  const names = known.length === 0 ? '' : ` It has ${known.map(({ name }) => name).join(', ')}.`;
  const advice = 'For another location, write file:///backups or s3://bucket/prefix.';
  return new BackupTargetError('INVALID', `The cluster file has no backup "${target}".${names} ${advice}`);
}

/**
 * Opens a backup for reading. `identities` are the secret keys, if it is encrypted.
 * @throws BackupTargetError
 */
export async function openBackup(
  { url, ...options }: BackupAddress,
  identities: readonly string[] = [],
): Promise<Backup> {
  const { openBackupTarget } = await import('../adapters/backup/open-target.ts');
  const { CodedBackup } = await import('../adapters/backup/coded-backup.ts');
  const location = await openBackupTarget(url, { ...options, isRead: true });
  // A backup may lack its marker: it is the oldest object, so a lifecycle rule of the bucket removes it first.
  if (
    !(await readMarker(location, url)) &&
    !(await hasSegments(location)) &&
    (await listClusterNumbers(location)).length === 1
  )
    throw new BackupTargetError('NOT_FOUND', `There is no backup in ${url}. Check the path or URL.`);
  return new CodedBackup(location, { identities });
}

async function hasSegments(location: BackupTarget): Promise<boolean> {
  for await (const { name } of location.list('stores/')) if (parseSegmentName(name)) return true;
  return false;
}

/** Marks the target for this cluster. Two clusters must not write to the same target: a restore would mix their data. */
async function ensureMarker(
  location: BackupTarget,
  target: string,
  wanted: Marker,
  writer: BackupWriter,
): Promise<Marker> {
  const found = await readMarker(location, target);
  // Only the node that starts a backup may create the marker (`mayInitialize`). The other nodes must find it.
  if (!found && !writer.mayInitialize)
    throw new BackupTargetError(
      'INVALID',
      `This node cannot find the backup that another node has just started in ${target}. All nodes must share this location.`,
    );
  const marker = found ?? (await writeMarker(location, target, wanted));
  if (!(await hasClusterName(location, marker, wanted.cluster))) throw otherClusterNameError(target, marker, wanted);
  await ensureEncrypted(location, target, marker, wanted);
  return marker;
}

/** Once a location has an encrypted backup, all later ones must be encrypted. */
async function ensureEncrypted(
  location: BackupTarget,
  target: string,
  found: Marker | undefined,
  wanted: Marker,
): Promise<void> {
  if (!wanted.isEncrypted && (found?.isEncrypted || (await location.has(ENCRYPTED_SINCE))))
    throw new BackupTargetError(
      'INVALID',
      `The backup ${target} is encrypted. Pass --public-key, or give a target in the cluster file a publicKey.`,
    );
}

function otherClusterNameError(target: string, found: Marker, wanted: Marker): BackupTargetError {
  const text = `${target} has backups of the cluster "${found.cluster}". Use another location for "${wanted.cluster}".`;
  return new BackupTargetError('INVALID', text);
}

function usedByAnotherClusterError(target: string, cluster: string): BackupTargetError {
  return new BackupTargetError(
    'INVALID',
    `${target} has backups of another cluster that is also called "${cluster}". Use another location. If this cluster replaces that one, finish "meridian backup restore --all" first. Backups to a target in the cluster file then resume automatically. For any other location, run "meridian backup create" with --take-over.`,
  );
}

/**
 * Whether the location belongs to the writer's cluster: the store in the marker (`markerStore`), or any store that has
 * backed up there, is known to that cluster. With `acceptsUnused`, a location that no store has used counts too.
 */
async function belongsToWritersCluster(
  location: BackupTarget,
  markerStore: StoreId | undefined,
  { isOfSameCluster }: BackupWriter,
  acceptsUnused = true,
): Promise<boolean> {
  if (markerStore && isOfSameCluster(markerStore)) return true;
  let isUsed = markerStore !== undefined;
  for await (const { name } of location.list('stores/')) {
    const store = parseSegmentName(name)?.store;
    if (store && isOfSameCluster(store)) return true;
    isUsed ||= store !== undefined;
  }
  return acceptsUnused && !isUsed;
}

/**
 * Marks an empty location, or a location of this cluster that has lost its marker. Returns the marker
 * that is there afterwards, which may be another node's.
 */
async function writeMarker(location: BackupTarget, target: string, marker: Marker): Promise<Marker> {
  for await (const { name } of location.list('')) {
    if (parseClusterNumber(name) !== undefined || isWriterEntry(name)) continue;
    // Another node has marked the target since, or the marker was lost.
    if (name === BACKUP_MARKER || (name.startsWith('stores/') && (await hasSegments(location)))) break;
    // The client may name any directory on this machine, so the error must not reveal its contents.
    throw new BackupTargetError(
      'INVALID',
      `${target} has files that are not part of a Meridian backup. Use an empty location.`,
    );
  }
  await location.write(BACKUP_MARKER, Buffer.from(`${JSON.stringify(marker)}\n`));
  return (await readMarker(location, target)) ?? marker;
}

async function readMarker(location: BackupTarget, target: string): Promise<Marker | undefined> {
  let marker: Marker;
  try {
    marker = JSON.parse(Buffer.from(await location.read(BACKUP_MARKER)).toString('utf8')) as Marker;
  } catch (error) {
    if (error instanceof BackupTargetError && error.problem === 'NOT_FOUND') return undefined;
    if (error instanceof BackupTargetError) throw error;
    throw new BackupTargetError(
      'DAMAGED',
      `The file ${BACKUP_MARKER} in ${target} is corrupt. It holds no backed-up data: move it out of that location, and try again.`,
      { cause: error },
    );
  }
  if (marker.format > BACKUP_FORMAT)
    throw new BackupTargetError(
      'INVALID',
      `${target} was written by a newer version of Meridian. Upgrade Meridian to use this backup.`,
    );
  return marker;
}

function otherRegionError({ name, region }: ClusterFile['backupTargets'][number]): BackupTargetError {
  const where = region === undefined ? 'no region' : `the region ${region}`;
  return new BackupTargetError(
    'INVALID',
    `This location belongs to the target ${name}, to which the cluster file gives ${where}. Choose another location, or correct its "region" there.`,
  );
}
