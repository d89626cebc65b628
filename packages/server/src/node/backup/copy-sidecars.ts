import type { NamespaceId, StoreId } from '@meridian/core/base/ids';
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
 * The settings with which a chain was made. A chain without any has no settings sidecar, nor
 * does a chain that release 0.3.0 started.
 */
export interface ChainSettings {
  readonly publicKey?: string | undefined;
  /** The target's region, which decides the namespaces that it receives (`isBackedUpIn`). */
  readonly region?: string | undefined;
  /** The exclusions of the target that the store knew when the chain began (`exclusionsOf`). */
  readonly exclusions?: readonly string[] | undefined;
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

/**
 * A store writes this sidecar before the first segment from which it leaves out a row of the namespace. That segment
 * begins after the sequence `after`, so the chain's earlier restore points are complete. A restore cannot go by the
 * namespace's definition alone, which may admit it to the target by now.
 */
export const omissionSidecarName = (chain: ChainId, id: NamespaceId, after: number): string =>
  `${chainDirectoryOf(chain)}omits.${after}.${id}`;

/** The namespaces of which a chain lacks rows, if it is read up to this segment. */
export function findOmittedNamespaces(
  segment: ChainId & { readonly upTo: number },
  { sidecars }: BackupListing,
): readonly NamespaceId[] {
  return omissionSidecarsOf(segment, sidecars).flatMap((name) => {
    const [, after, id] = /\/omits\.(\d+)\.([^/]+)$/.exec(name) ?? [];
    return Number(after) < segment.upTo ? (id as NamespaceId) : [];
  });
}

function omissionSidecarsOf(chain: ChainId, sidecars: ReadonlySet<string>): readonly string[] {
  const prefix = `${chainDirectoryOf(chain)}omits.`;
  return [...sidecars].filter((name) => name.startsWith(prefix));
}

/** @throws BackupTargetError */
export async function writeChainSettings(
  target: BackupTarget,
  chain: ChainId,
  { publicKey, region, exclusions }: ChainSettings,
): Promise<void> {
  const text = JSON.stringify({ publicKey, region, exclusions: exclusions?.length ? exclusions : undefined });
  if (text !== '{}') await target.write(settingsSidecarName(chain), Buffer.from(`${text}\n`));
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
    ...omissionSidecarsOf(chain, sidecars),
    ...incompleteStoreIds.map((id) => incompleteSidecarName(chain, id)),
  ]);
  return [...obsolete.map(({ object }) => object.name), ...theirSidecars.filter((name) => sidecars.has(name))];
}
