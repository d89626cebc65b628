// Decides whether two stores belong to the same cluster, so that a node started on another cluster's disk is detected.
// It compares the identities saved in the stores. The name in the cluster file (`nameInFile`) cannot decide this: it
// is always the same on both nodes, because nodes with different names there cannot connect.

import type { StoreId } from '../base/ids.ts';

export const FORMER_NAMES_MAX = 32;

/** The cluster identity that a store persists. */
export interface ClusterIdentity {
  /**
   * Agreed by consensus, and never changed. `null` until then: that is, until all its stores have been
   * connected at once. Disk snapshots from that time also have `null`.
   */
  readonly id: string | null;
  /** The cluster's name. After a rename in the cluster file, the old name stays until other stores confirm the new. */
  readonly name: string;
  readonly formerNames: readonly string[];
}

/** A store's saved identity, with further evidence of which cluster the store comes from. */
export interface StoreOrigin extends ClusterIdentity {
  /** The store has never been part of a cluster, so it is compatible with any. */
  readonly isBlank: boolean;
  /** The store's own id, and the ids of the stores from which it has replicated. */
  readonly storeIds: readonly StoreId[];
}

/** Symmetric: the order of the two stores does not matter. */
export function isSameCluster(one: StoreOrigin, other: StoreOrigin, nameInFile: string): boolean {
  if (one.isBlank || other.isBlank) return true;
  // For example, a disk snapshot says "a", while the cluster file says "b" and the other store lists "a" as former.
  const missedRename = (outdatedStore: StoreOrigin, renamed: StoreOrigin): boolean =>
    outdatedStore.name !== nameInFile && renamed.formerNames.includes(outdatedStore.name);
  const namesFit = one.name === other.name || missedRename(one, other) || missedRename(other, one);
  // A cluster that was cloned from snapshots has the id of its original, so the names must match too.
  if (one.id !== null && other.id !== null) return one.id === other.id && namesFit;
  // Stores of releases before 0.9.0 have no former names. After a rename under such a release, only the shared
  // replication history shows that the stores belong together.
  return namesFit || one.storeIds.some((id) => other.storeIds.includes(id));
}

/**
 * The identity that a store adopts after contact with another store of the same cluster. It takes the other's id if it
 * has none, and the name in the cluster file if the other store already has that name.
 */
export function mergeClusterIdentity(ownOrigin: StoreOrigin, other: StoreOrigin, nameInFile: string): ClusterIdentity {
  if (other.isBlank) return ownOrigin;
  if (ownOrigin.isBlank) return other;
  const formerNames = [...ownOrigin.formerNames, ...other.formerNames];
  const merged = { id: ownOrigin.id ?? other.id, name: ownOrigin.name, formerNames };
  return withClusterName(merged, other.name === nameInFile ? nameInFile : ownOrigin.name);
}

/** The identity under the name `to`. Its previous name is added to `formerNames`. */
export function withClusterName({ id, name, formerNames }: ClusterIdentity, to: string): ClusterIdentity {
  const otherNames = new Set([...formerNames, name].filter((former) => former !== to));
  return { id, name: to, formerNames: [...otherNames].sort().slice(0, FORMER_NAMES_MAX) };
}

export function clusterText({ id, name }: ClusterIdentity): string {
  return id === null ? name : `${name} [${id}]`;
}
