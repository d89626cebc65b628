import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { EXPIRING_MS, paired } from '../compare/compare-live.ts';
import { areSame } from '../compare/compare-reads.ts';
import type { RestoreCluster } from '../contract/dependencies.ts';
import type { LiveKey, ReturnedValue } from '../contract/live-key.ts';
import { NamespaceUnreadable, RestoreRejected } from '../contract/restore-errors.ts';
import type { BackupNamespace, MergedRows } from '../merge/merged-rows.ts';

/*
 * A restore of everything is meant for an empty cluster. A namespace that has keys was either restored by an earlier attempt, or written
 * by a client that came too early. A cluster keeps no record of its restores, so only ids and keys can tell which. A
 * restore gives a namespace a later id than it has in the backup.
 */

/** What may be done with namespaces that have keys. */
export interface OccupiedPolicy {
  /** Those that were restored from this backup are skipped. */
  readonly resumes?: boolean;
  /** Those that are not skipped are replaced. */
  readonly replaces?: boolean;
  /** The moment is given as a time. An age, or the latest moment, is not the same in each attempt. */
  readonly isMomentFixed?: boolean;
}

/** The id of each namespace that has keys, by its name. @throws RestoreRefused if there is one, and nothing may be done with it */
export async function occupiedIn(cluster: RestoreCluster, may: OccupiedPolicy): Promise<ReadonlyMap<string, string>> {
  const ids = new Map<string, string>();
  for (const name of await cluster.namespaceNames())
    if (await cluster.hasKeys(name).catch(unreadable(name))) ids.set(name, await cluster.namespaceId(name));
  if (ids.size === 0 || may.resumes || may.replaces) return ids;
  const written = [...ids].flatMap(([name, id]) => (isFirst(name, id) ? name : []));
  throw new RestoreRejected({ kind: 'cluster-not-empty', namespaces: [...ids.keys()], written });
}

/** A restore never makes the first namespace of a name. */
const isFirst = (name: string, id: string): boolean => id === namespaceIdFor(name, 1);

const unreadable =
  (namespace: string) =>
  (cause: unknown): never => {
    throw new NamespaceUnreadable(namespace, cause);
  };

/**
 * Whether a resumed restore may skip the live namespace with this id. If so, it returns how many keys that has besides those of the backup.
 * @throws RestoreRefused if the earlier attempt must have been of another moment, NamespaceUnreadable
 */
export async function foundRestored(
  from: BackupNamespace,
  liveId: string,
  { replaces, isMomentFixed }: OccupiedPolicy,
  reading: Reading,
): Promise<{ readonly otherKeys: number } | undefined> {
  if (isFirst(from.name, liveId) && (isMomentFixed || !replaces)) return undefined;
  const { hasAll, otherKeys, isCopied } = await compared(from, reading);
  const isOriginal = liveId === from.id;
  // A backup that goes on has whatever the earlier attempt has left undone, so a comparison with it proves nothing.
  if (isOriginal && isCopied && !isMomentFixed)
    throw new RestoreRejected({ kind: 'moment-needed', namespace: from.name });
  // Other keys may be the very mistake that is to be undone.
  const mayKeepOthers = !replaces && !isOriginal;
  return hasAll && !isFirst(from.name, liveId) && (otherKeys === 0 || mayKeepOthers) ? { otherKeys } : undefined;
}

interface Reading {
  readonly rows: MergedRows;
  readonly cluster: RestoreCluster;
  readonly nowMs: number;
}

/** `hasAll`: each key of the backup is live with the same values. `isCopied`: the backup has got some key from the live namespace. */
async function compared(from: BackupNamespace, { rows, cluster, nowMs }: Reading) {
  const lasts = ({ expiresAtMs }: Pick<ReturnedValue, 'expiresAtMs'>): boolean =>
    expiresAtMs === null || expiresAtMs > nowMs + EXPIRING_MS;
  const found = { hasAll: true, otherKeys: 0, isCopied: false };
  for await (const { backed, live } of paired(rows.keys(from), liveKeys(cluster, from.name))) {
    const [values, liveValues] = [backed?.values.filter(lasts) ?? [], live?.values.filter(lasts) ?? []];
    if (values.length > 0 && !areSame(liveValues, values)) found.hasAll = false;
    if (values.length === 0 && liveValues.length > 0) found.otherKeys += 1;
    if (backed && live && live.writtenMs <= rows.atMs) found.isCopied = true;
    if (found.isCopied && !found.hasAll) break;
  }
  return found;
}

async function* liveKeys(cluster: RestoreCluster, namespace: string): AsyncGenerator<LiveKey> {
  try {
    yield* cluster.list(namespace);
  } catch (error) {
    throw new NamespaceUnreadable(namespace, error);
  }
}
