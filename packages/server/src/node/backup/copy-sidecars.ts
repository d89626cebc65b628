import type { StoreId } from '@meridian/core/base/ids';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { folderOf, obsoleteSegments, type SegmentName, segmentsOf } from '@meridian/core/protocol/backup-names';
import type { BackupTarget } from '../../ports/backup-target.ts';
import { readIfThere } from './concurrent-requests.ts';
import type { BackupListing } from './listing.ts';

/*
 * A *copy* is the backup of one store: a directory of *segments* (files of rows), first a full backup and then
 * incremental ones. *Sidecars* are the small objects next to the segments, which record the copy's settings or flag a
 * problem. This file names, reads and prunes them. Release 0.3.0 ignores sidecars.
 */

/** Identifies a copy: the store's id, the copy's number, and the layout's version (`epoch`) when the copy began. */
type Copy = Pick<SegmentName, 'store' | 'copy' | 'epoch'>;

/**
 * The settings with which a copy was made. A copy with neither setting has no settings sidecar, nor
 * does a copy that release 0.3.0 started.
 */
export interface CopySettings {
  readonly publicKey?: string | undefined;
  /** The copy has only the namespaces that had replicas in this region. */
  readonly region?: string | undefined;
}

/**
 * Whether a namespace with this placement may be copied to a backup target in `region`. A target without a region takes every namespace.
 */
export function isCovered(region: string | undefined, placement: 'all' | Readonly<Record<string, number>>): boolean {
  return region === undefined || placement === 'all' || (placement[region] ?? 0) > 0;
}

const settingsName = (copy: Copy): string => `${folderOf(copy)}settings.json`;

/** `meridian backup verify` writes this sidecar if it finds the copy corrupt. The store then starts a new copy. */
export const corruptionName = (copy: Copy): string => `${folderOf(copy)}damaged`;

/**
 * A store writes this sidecar if it starts the copy because its disk has no record of how the previous copy ended, as
 * after a rollback to a snapshot. The two copies may then hold diverging histories: a *fork*.
 */
export const forkName = (copy: Copy): string => `${folderOf(copy)}forked`;

/** The numbers of the store's copies that have a `forked` sidecar. The sidecar counts even if its copy never got a segment. */
export function forksOf(store: StoreId, { notes: sidecars }: BackupListing): readonly number[] {
  const directory = segmentsOf(store);
  return [...sidecars]
    .filter((name) => name.startsWith(directory) && name.endsWith('/forked'))
    .map((name) => Number.parseInt(name.slice(directory.length), 10));
}

/**
 * Each store adds this sidecar to its own copy for every store id that has lost rows. Recording the loss in the next
 * segment would not be enough: a restore to a time before the loss was detected does not read that segment.
 */
export const incompleteName = (copy: Copy, id: StoreId): string => `${folderOf(copy)}incomplete.${id}`;

const incompleteIdIn = (name: string) => /\/incomplete\.([^/]+)$/.exec(name)?.[1] as StoreId | undefined;

/** The ids of the stores that the sidecars flag as having lost rows. */
export function incompleteIn({ notes: sidecars }: BackupListing): ReadonlySet<StoreId> {
  return new Set([...sidecars].flatMap((name) => incompleteIdIn(name) ?? []));
}

/** @throws BackupTargetError */
export async function writeSettings(
  target: BackupTarget,
  copy: Copy,
  { publicKey, region }: CopySettings,
): Promise<void> {
  if (publicKey === undefined && region === undefined) return;
  await target.write(settingsName(copy), Buffer.from(`${JSON.stringify({ publicKey, region })}\n`));
}

/**
 * Reads a copy's settings. A corrupt sidecar is treated as missing.
 * @throws BackupTargetError
 */
export async function settingsOf(
  target: BackupTarget,
  copy: Copy,
  { notes: sidecars }: BackupListing,
): Promise<CopySettings> {
  const bytes = sidecars.has(settingsName(copy)) ? await readIfThere(target, settingsName(copy)) : undefined;
  return orUndefined(() => Object(JSON.parse(Buffer.from(bytes ?? []).toString()))) ?? {};
}

/** The names of the objects that no restore point since `fromMs` needs, in the order in which to remove them. */
export function namesToPrune(listing: BackupListing, fromMs: number): readonly string[] {
  const [{ segments, packed, notes: sidecars }, incompleteStoreIds] = [listing, [...incompleteIn(listing)]];
  // `packed` segments are duplicates of segments that have been combined into an archive.
  const obsolete = obsoleteSegments([...segments, ...packed], fromMs);
  const copies = new Map(obsolete.map((segment) => [folderOf(segment), segment]));
  const theirSidecars = [...copies.values()].flatMap((copy) => [
    settingsName(copy),
    corruptionName(copy),
    forkName(copy),
    ...incompleteStoreIds.map((id) => incompleteName(copy, id)),
  ]);
  return [...obsolete.map(({ object }) => object.name), ...theirSidecars.filter((name) => sidecars.has(name))];
}
