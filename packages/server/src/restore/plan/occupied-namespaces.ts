import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { EXPIRING_MS, joinByKey } from '../compare/compare-live.ts';
import { haveSameValues } from '../compare/compare-reads.ts';
import type { RestoreCluster } from '../contract/dependencies.ts';
import type { LiveKey, ReturnedValue } from '../contract/live-key.ts';
import { NamespaceUnreadable, RestoreRejected } from '../contract/restore-errors.ts';
import type { BackupNamespace, MergedRows } from '../merge/merged-rows.ts';

/*
 * A full restore is meant for an empty cluster. This file handles *occupied* namespaces, which already have keys in the
 * live cluster. Such a namespace may have been:
 * - restored by an earlier, interrupted attempt. `--resume` should skip it.
 * - written by clients. Only `--replace` may overwrite it. It may be the *original*, from which the backup was taken.
 * A cluster keeps no record of its restores, so the cases are told apart by comparing keys and namespace ids. An id
 * includes a *generation*, which starts at 1. A restore gives a namespace a higher generation than the backup has.
 */

/** The operator's options for occupied namespaces. */
export interface OccupiedPolicy {
  /** Skip the namespaces that were restored from this backup. */
  readonly resumes?: boolean;
  /** Replace the namespaces that are not skipped. */
  readonly replaces?: boolean;
  /**
   * Whether the restore point is given as an absolute time. Otherwise it is relative, as in "the latest" or "an hour
   * ago", and two attempts may restore different data.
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
  // The error names separately the namespaces that were certainly `written` by clients, and not restored.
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
 * Decides whether a resumed restore may skip an occupied namespace. `from` is the namespace in the backup, and `liveId`
 * its id in the cluster. If it may be skipped, returns the number of its live keys that the backup lacks.
 * @throws RestoreRejected if the earlier attempt may have used a different restore point; NamespaceUnreadable
 */
export async function checkAlreadyRestored(
  from: BackupNamespace,
  liveId: string,
  { replaces, isRestoreTimeAbsolute }: OccupiedPolicy,
  reading: Reading,
): Promise<{ readonly otherKeys: number } | undefined> {
  // A first generation is never skipped. But before it is replaced from a relative restore point, the check of that
  // restore point below must run.
  if (isFirstGeneration(from.name, liveId) && (isRestoreTimeAbsolute || !replaces)) return undefined;
  const { hasAll, otherKeys, isCopied } = await compareWithLive(from, reading);
  const isOriginal = liveId === from.id;
  // Say that a restore of "the latest" backup, from 10:00, is interrupted before it reaches this namespace. At 11:00
  // the unrestored namespace is backed up again, so "the latest" now holds the data that the operator wants to replace.
  // If the backup is a copy of the live namespace, this may have happened, so the operator must give an absolute time.
  if (isOriginal && isCopied && !isRestoreTimeAbsolute)
    throw new RestoreRejected({ kind: 'moment-needed', namespace: from.name });
  // In the original, keys that the backup lacks may be the mistake that the restore is meant to undo. In a restored
  // namespace they are later writes, which stay unless the operator has asked to replace namespaces.
  const mayKeepOthers = !replaces && !isOriginal;
  return hasAll && !isFirstGeneration(from.name, liveId) && (otherKeys === 0 || mayKeepOthers)
    ? { otherKeys }
    : undefined;
}

/** The two sides of a comparison: the backup's `rows`, and the live `cluster`. */
interface Reading {
  readonly rows: MergedRows;
  readonly cluster: RestoreCluster;
  readonly nowMs: number;
}

/**
 * Compares a namespace in the backup with the live namespace of the same name.
 * - `hasAll`: the cluster has every key of the backup, with the same values.
 * - `otherKeys`: how many live keys the backup lacks. The count may be incomplete unless `hasAll` is true.
 * - `isCopied`: the backup seems to be a copy of the live data, because some key is in both, and its live value was
 *   written no later than the backup's time (`rows.atMs`).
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
