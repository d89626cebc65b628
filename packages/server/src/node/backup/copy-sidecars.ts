import type { StoreId } from '@meridian/core/base/ids';
import { orUndefined } from '@meridian/core/base/or-undefined';
import {
  chainDirectoryOf,
  obsoleteSegments,
  type SegmentName,
  segmentPrefixFor,
} from '@meridian/core/protocol/backup-names';
import type { BackupTarget } from '../../ports/backup-target.ts';
import { readIfExists } from './concurrent-requests.ts';
import type { BackupListing } from './listing.ts';

/*
 * A *chain* is the backup of one store: a directory of *segments* (files of rows), first a full backup and then
 * incremental ones. *Sidecars* are the small objects next to the segments, which record the chain's settings or flag a
 * problem. This file names, reads and prunes them.
 */

/** Identifies a chain: the store's id, the chain's number (`copy`), and the layout's version (`epoch`) at its start. */
type ChainId = Pick<SegmentName, 'store' | 'copy' | 'epoch'>;

/**
 * The settings with which a chain was made. A chain with neither setting has no settings sidecar, nor
 * does a chain that release 0.3.0 started.
 */
export interface ChainSettings {
  readonly publicKey?: string | undefined;
  /** The chain has only the namespaces that had replicas in this region. */
  readonly region?: string | undefined;
}

/**
 * Whether a namespace with this placement may be copied to a backup target in `region`. A target without a region takes every namespace.
 */
export function targetCoversPlacement(
  region: string | undefined,
  placement: 'all' | Readonly<Record<string, number>>,
): boolean {
  return region === undefined || placement === 'all' || (placement[region] ?? 0) > 0;
}

const settingsSidecarName = (chain: ChainId): string => `${chainDirectoryOf(chain)}settings.json`;

/** `meridian backup verify` writes this sidecar if it finds the chain corrupt. The store then starts a new chain. */
export const corruptionSidecarName = (chain: ChainId): string => `${chainDirectoryOf(chain)}damaged`;

/**
 * A store writes this sidecar if it starts the chain because its disk has no record of how the previous chain ended, as
 * after a rollback to a snapshot. The two chains may then hold diverging histories: a *fork*.
 */
export const forkSidecarName = (chain: ChainId): string => `${chainDirectoryOf(chain)}forked`;

/** The numbers of the store's chains that have a `forked` sidecar, including chains that never got a segment. */
export function findForkedChains(store: StoreId, { sidecars }: BackupListing): readonly number[] {
  const directory = segmentPrefixFor(store);
  return [...sidecars]
    .filter((name) => name.startsWith(directory) && name.endsWith('/forked'))
    .map((name) => Number.parseInt(name.slice(directory.length), 10));
}

/**
 * Flags the store `id` as *incomplete*: it has lost rows. If store A has lost rows, every store adds a sidecar with A's
 * id to its own chain. A flag in the next segment would not be enough, because a restore to a time before the loss was
 * detected does not read that segment.
 */
export const incompleteSidecarName = (chain: ChainId, id: StoreId): string =>
  `${chainDirectoryOf(chain)}incomplete.${id}`;

const parseIncompleteStoreId = (name: string) => /\/incomplete\.([^/]+)$/.exec(name)?.[1] as StoreId | undefined;

/** The ids of the stores that the sidecars flag as having lost rows. */
export function findIncompleteStores({ sidecars }: BackupListing): ReadonlySet<StoreId> {
  return new Set([...sidecars].flatMap((name) => parseIncompleteStoreId(name) ?? []));
}

/** @throws BackupTargetError */
export async function writeChainSettings(
  target: BackupTarget,
  chain: ChainId,
  { publicKey, region }: ChainSettings,
): Promise<void> {
  if (publicKey === undefined && region === undefined) return;
  await target.write(settingsSidecarName(chain), Buffer.from(`${JSON.stringify({ publicKey, region })}\n`));
}

/**
 * Reads a chain's settings. A corrupt sidecar is treated as missing.
 * @throws BackupTargetError
 */
export async function readChainSettings(
  target: BackupTarget,
  chain: ChainId,
  { sidecars }: BackupListing,
): Promise<ChainSettings> {
  const bytes = sidecars.has(settingsSidecarName(chain))
    ? await readIfExists(target, settingsSidecarName(chain))
    : undefined;
  return orUndefined(() => Object(JSON.parse(Buffer.from(bytes ?? []).toString()))) ?? {};
}

/** The names of the objects that are not needed to restore any time since `fromMs`, in the order of their removal. */
export function namesToPrune(listing: BackupListing, fromMs: number): readonly string[] {
  const [{ segments, packed, sidecars }, incompleteStoreIds] = [listing, [...findIncompleteStores(listing)]];
  // Old segments are combined into tar files. `packed` lists separate files whose range such a tar file covers.
  const obsolete = obsoleteSegments([...segments, ...packed], fromMs);
  const chains = new Map(obsolete.map((segment) => [chainDirectoryOf(segment), segment]));
  const theirSidecars = [...chains.values()].flatMap((chain) => [
    settingsSidecarName(chain),
    corruptionSidecarName(chain),
    forkSidecarName(chain),
    ...incompleteStoreIds.map((id) => incompleteSidecarName(chain, id)),
  ]);
  return [...obsolete.map(({ object }) => object.name), ...theirSidecars.filter((name) => sidecars.has(name))];
}
