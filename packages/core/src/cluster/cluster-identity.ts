// Decides whether two stores belong to the same cluster, so that a node started on another cluster's disk is detected.

/** The cluster identity that a store persists. */
export interface ClusterIdentity {
  /**
   * Agreed by consensus, and never changed. `null` until then: that is, until all its stores have been
   * connected at once. Disk snapshots from that time also have `null`.
   */
  readonly id: string | null;
  readonly name: string;
}

/** A cluster that was cloned from snapshots has the id of its original, so the names must match too. */
export function isSameCluster(one: ClusterIdentity, other: ClusterIdentity): boolean {
  return one.name === other.name && (one.id === null || other.id === null || one.id === other.id);
}

export function clusterText({ id, name }: ClusterIdentity): string {
  return id === null ? name : `${name} [${id}]`;
}
