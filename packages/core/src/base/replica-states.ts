// Compares the copies of one key on its replicas, to show which replicas are up to date.

/** How a replica's copy of a key compares with those of the other replicas that responded. */
export type ReplicaState = 'current' | 'behind' | 'concurrent' | 'unreachable';

export interface ComparedCopy {
  /** The vector clock of an eventual key: the latest write of each store that the copy includes. Empty without a record. */
  readonly clock: Readonly<Record<string, number>>;
  /** The version of a strong key. 0 without a record. */
  readonly version: number | null;
  /** The number of live values. */
  readonly valueCount: number;
}

/** Adds a `state` to each replica. A replica without a copy has not responded. */
export function withReplicaStates<Replica extends { readonly copy: ComparedCopy | null }>(
  replicas: readonly Replica[],
): (Replica & { readonly state: ReplicaState })[] {
  const copies = replicas.flatMap(({ copy }) => copy ?? []);
  return replicas.map((replica) => ({
    ...replica,
    state: replica.copy ? stateOf(replica.copy, copies) : 'unreachable',
  }));
}

function stateOf(copy: ComparedCopy, all: readonly ComparedCopy[]): ReplicaState {
  const copiesWithUnseenWrites = all.filter((other) => !hasAllWritesOf(copy, other));
  // Each replica garbage-collects the record of a deleted or expired key at a different time. So a replica without a
  // record is not behind if no replica has a live value.
  const isGarbageCollected =
    !copy.version && Object.keys(copy.clock).length === 0 && all.every(({ valueCount }) => valueCount === 0);
  if (copiesWithUnseenWrites.length === 0 || isGarbageCollected) return 'current';
  return copiesWithUnseenWrites.some((other) => hasAllWritesOf(other, copy)) ? 'behind' : 'concurrent';
}

function hasAllWritesOf(copy: ComparedCopy, other: ComparedCopy): boolean {
  const hasWrites = Object.entries(other.clock).every(([store, sequence]) => (copy.clock[store] ?? 0) >= sequence);
  return hasWrites && (copy.version ?? 0) >= (other.version ?? 0);
}
