import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { EXPIRING_MS, paired } from './compare-live.ts';
import { type AnsweredValue, areSame } from './compare-reads.ts';
import type { BackupNamespace, MergedRows } from './merged-rows.ts';
import { RestoreRefused } from './restore-errors.ts';
import type { RestoreCluster } from './surroundings.ts';

/*
 * A restore of everything is meant for an empty cluster. A namespace that has keys was either restored by an earlier attempt, or written
 * by a client that came too early. A cluster keeps no record of its restores, so only the keys can tell which.
 */

/** What may be done with namespaces that have keys. */
export interface WithOccupied {
  /** Those that were restored from this backup are skipped. */
  readonly resumes?: boolean;
  /** Those that are not skipped are replaced. */
  readonly replaces?: boolean;
}

/** The id of each namespace that has keys, by its name. @throws RestoreRefused if there is one, and nothing may be done with it */
export async function occupiedIn(cluster: RestoreCluster, may: WithOccupied): Promise<ReadonlyMap<string, string>> {
  const ids = new Map<string, string>();
  for (const name of await cluster.namespaceNames())
    if (await cluster.hasKeys(name)) ids.set(name, await cluster.namespaceId(name));
  if (ids.size === 0 || may.resumes || may.replaces) return ids;
  const written = [...ids].flatMap(([name, id]) => (isFirst(name, id) ? name : []));
  throw new RestoreRefused({ kind: 'cluster-not-empty', namespaces: [...ids.keys()], written });
}

/** A restore never makes the first namespace of a name. */
const isFirst = (name: string, id: string): boolean => id === namespaceIdFor(name, 1);

/** Whether the live namespace with this id can come from a restore, and has each key of the backup with the same values. */
export async function wasRestored(
  from: BackupNamespace,
  liveId: string,
  rows: MergedRows,
  cluster: RestoreCluster,
  nowMs: number,
): Promise<boolean> {
  if (isFirst(from.name, liveId)) return false;
  const lasts = ({ expiresAtMs }: Pick<AnsweredValue, 'expiresAtMs'>): boolean =>
    expiresAtMs === null || expiresAtMs > nowMs + EXPIRING_MS;
  for await (const { backed, live } of paired(rows.keys(from), cluster.list(from.name))) {
    const values = backed?.values.filter(lasts) ?? [];
    if (values.length > 0 && !areSame(live?.values.filter(lasts) ?? [], values)) return false;
  }
  return true;
}
