// Decides whether two stores belong to the same cluster. Their nodes have the same cluster name in
// their cluster files, or they could not connect.

import type { StoreId } from '../base/ids.ts';

export const FORMER_NAMES_MAX = 32;

/** The cluster identity that a store persists. */
export interface ClusterIdentity {
  /** Agreed by consensus, and never changed. `null` in a new cluster, before `upgrade finish`, and in snapshots taken at those times. */
  readonly id: string | null;
  /** Differs from the name in the cluster file until the other stores have confirmed a rename. */
  readonly name: string;
  readonly formerNames: readonly string[];
}

export interface StoreOrigin extends ClusterIdentity {
  /** The store has never been part of a cluster, so it is compatible with any. */
  readonly isBlank: boolean;
  /** The store's own id, and the ids of the stores from which it has replicated. */
  readonly storeIds: readonly StoreId[];
}

/** Symmetric: the order of the two stores does not matter. */
export function isSameCluster(one: StoreOrigin, other: StoreOrigin, nameInFile: string): boolean {
  if (one.isBlank || other.isBlank) return true;
  const missedRename = (late: StoreOrigin, renamed: StoreOrigin): boolean =>
    late.name !== nameInFile && renamed.formerNames.includes(late.name);
  const namesFit = one.name === other.name || missedRename(one, other) || missedRename(other, one);
  // A cluster that was cloned from snapshots has the id of its original, so the names must match too.
  if (one.id !== null && other.id !== null) return one.id === other.id && namesFit;
  // Releases before 0.9.0 keep no former names. After a rename under such a release, only the shared
  // replication history shows that the stores belong together.
  return namesFit || one.storeIds.some((id) => other.storeIds.includes(id));
}

/** The identity that a store adopts after contact with another store of the same cluster. */
export function adopted(own: StoreOrigin, other: StoreOrigin, nameInFile: string): ClusterIdentity {
  if (other.isBlank) return own;
  if (own.isBlank) return other;
  const formerNames = [...own.formerNames, ...other.formerNames];
  const merged = { id: own.id ?? other.id, name: own.name, formerNames };
  return renamed(merged, other.name === nameInFile ? nameInFile : own.name);
}

export function renamed({ id, name, formerNames }: ClusterIdentity, to: string): ClusterIdentity {
  const others = new Set([...formerNames, name].filter((former) => former !== to));
  return { id, name: to, formerNames: [...others].sort().slice(0, FORMER_NAMES_MAX) };
}

export function clusterText({ id, name }: ClusterIdentity): string {
  return id === null ? name : `${name} [${id}]`;
}
