import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { EXPIRING_MS, joinByKey } from '../compare/compare-live.ts';
import { haveSameValues } from '../compare/compare-reads.ts';
import type { RestoreCluster } from '../contract/dependencies.ts';
import type { LiveKey, ReturnedValue } from '../contract/live-key.ts';
import { NamespaceUnreadable, RestoreRejected } from '../contract/restore-errors.ts';
import type { BackupNamespace, MergedRows } from '../merge/merged-rows.ts';

/*
 * A full restore is meant for an empty cluster. A namespace that has keys was either restored by an earlier attempt, or
 * written by a client that connected too early. A cluster keeps no record of its restores, so only ids and keys can
 * distinguish the two cases. A namespace's id includes its *generation*, which starts at 1. A restore gives it a higher
 * generation than it has in the backup.
 */

/** How to handle namespaces that already have keys. */
export interface OccupiedPolicy {
  /** Skip the namespaces that were restored from this backup. */
  readonly resumes?: boolean;
  /** Replace the namespaces that are not skipped. */
  readonly replaces?: boolean;
  /**
   * Whether the restore point is given as an absolute time. An age, or the latest restore point, differs between
   * attempts.
   */
  readonly isRestoreTimeAbsolute?: boolean;
}

/**
 * The id of each namespace that has keys, by name.
 * @throws RestoreRejected if there is such a namespace, and it may be neither skipped nor replaced
 */
export async function findOccupiedNamespaces(
  cluster: RestoreCluster,
  policy: OccupiedPolicy,
): Promise<ReadonlyMap<string, string>> {
  const ids = new Map<string, string>();
  for (const name of await cluster.namespaceNames())
    if (await cluster.hasKeys(name).catch(rethrowAsUnreadable(name))) ids.set(name, await cluster.namespaceId(name));
  if (ids.size === 0 || policy.resumes || policy.replaces) return ids;
  // The namespaces whose keys certainly came from clients.
  const written = [...ids].flatMap(([name, id]) => (isFirstGeneration(name, id) ? name : []));
  throw new RestoreRejected({ kind: 'cluster-not-empty', namespaces: [...ids.keys()], written });
}

/** Whether this is the first namespace that ever had this name. Such a namespace cannot have come from a restore. */
const isFirstGeneration = (name: string, id: string): boolean => id === namespaceIdFor(name, 1);

const rethrowAsUnreadable =
  (namespace: string) =>
  (cause: unknown): never => {
    throw new NamespaceUnreadable(namespace, cause);
  };

/**
 * Decides whether a resumed restore may skip the live namespace with this id. If so, returns how many
 * keys the namespace has besides the backup's. Otherwise returns `undefined`.
 * @throws RestoreRejected if the earlier attempt must have used a different restore point; NamespaceUnreadable
 */
export async function checkAlreadyRestored(
  from: BackupNamespace,
  liveId: string,
  { replaces, isRestoreTimeAbsolute }: OccupiedPolicy,
  reading: Reading,
): Promise<{ readonly otherKeys: number } | undefined> {
  // A first generation was not restored, so it is never skipped. Its keys are compared only if it would be replaced
  // without an absolute restore time, because the rejection `moment-needed` below may then apply.
  if (isFirstGeneration(from.name, liveId) && (isRestoreTimeAbsolute || !replaces)) return undefined;
  const { hasAll, otherKeys, isCopied } = await compareWithLive(from, reading);
  // The live namespace is the very one that was backed up, and not a restored one.
  const isOriginal = liveId === from.id;
  // If the backup also has its live data (`isCopied`), the earlier attempt did not get to this namespace, and backups
  // have continued. "The latest restore point" may now be the very data that the operator wanted to replace, so the
  // operator must name the time.
  if (isOriginal && isCopied && !isRestoreTimeAbsolute)
    throw new RestoreRejected({ kind: 'moment-needed', namespace: from.name });
  // Live keys that the backup lacks (`otherKeys`) may be the very mistake that the restore is meant to undo. So they
  // may stay only in a restored namespace, and only if the operator has not asked to replace namespaces.
  const mayKeepOthers = !replaces && !isOriginal;
  return hasAll && !isFirstGeneration(from.name, liveId) && (otherKeys === 0 || mayKeepOthers)
    ? { otherKeys }
    : undefined;
}

interface Reading {
  readonly rows: MergedRows;
  readonly cluster: RestoreCluster;
  readonly nowMs: number;
}

/**
 * `hasAll`: each key of the backup is live with the same values. `otherKeys` counts the live keys that the backup
 * lacks. `isCopied`: some key is in both, and was last written before the restore point, so the backup is of this live
 * data.
 */
async function compareWithLive(from: BackupNamespace, { rows, cluster, nowMs }: Reading) {
  // Values that expire within `EXPIRING_MS` are ignored, because the cluster's clock may differ from the local one.
  const isNotExpiring = ({ expiresAtMs }: Pick<ReturnedValue, 'expiresAtMs'>): boolean =>
    expiresAtMs === null || expiresAtMs > nowMs + EXPIRING_MS;
  const comparison = { hasAll: true, otherKeys: 0, isCopied: false };
  for await (const { backedUp, live } of joinByKey(rows.keys(from), liveKeys(cluster, from.name))) {
    const [values, liveValues] = [
      backedUp?.values.filter(isNotExpiring) ?? [],
      live?.values.filter(isNotExpiring) ?? [],
    ];
    if (values.length > 0 && !haveSameValues(liveValues, values)) comparison.hasAll = false;
    if (values.length === 0 && liveValues.length > 0) comparison.otherKeys += 1;
    if (backedUp && live && live.writtenMs <= rows.atMs) comparison.isCopied = true;
    if (comparison.isCopied && !comparison.hasAll) break;
  }
  return comparison;
}

async function* liveKeys(cluster: RestoreCluster, namespace: string): AsyncGenerator<LiveKey> {
  try {
    yield* cluster.list(namespace);
  } catch (error) {
    throw new NamespaceUnreadable(namespace, error);
  }
}
