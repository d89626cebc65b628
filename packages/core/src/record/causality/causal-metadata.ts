// Causal metadata records the state in which a write found its key, so that a merge need not infer it.
// Releases before 0.5.0 wrote no causal metadata.
//
// A *change* is a CRDT entry, which a partial update adds to a record. A put does not say which fields its client
// modified, so readers use this metadata to resolve each field between a put and concurrent changes.

import type { VersionVector } from './version-vector.ts';

/**
 * One lifetime of a key. A new incarnation starts whenever a write finds the key absent, and is identified by the time of that
 * write. The two times differ if the writer saw several incarnations as one key, because regions had created the key
 * concurrently.
 */
export interface Incarnation {
  readonly firstMs: number;
  readonly lastMs: number;
}

/** Everything without causal metadata belongs to this incarnation. */
export const EARLIEST_INCARNATION: Incarnation = { firstMs: 0, lastMs: 0 };

/** The causal metadata of a value or a tombstone. A change records only its incarnation. */
export interface CausalMetadata {
  readonly incarnation: Incarnation;
  /**
   * The writes that the put had seen: the vector of its context, plus the writes that the writers of the values that it
   * read had seen. Empty if the key is known never to have had changes.
   */
  readonly seen: VersionVector;
  /**
   * The digests of the paths of disputed fields. A field is *disputed* if the value that this put replaces had modified
   * it, in conflict with a change that this put has not seen. If the put sets such a field back to its earlier content,
   * the field counts as modified rather than untouched.
   */
  readonly disputed: readonly number[];
  /**
   * The last few fields in which earlier puts won against a concurrent change, identified by `digestOfWin`. For
   * example, a put of `cancelled` wins against a change to `paid`, and the next put merely carries `cancelled` over.
   * When a successor of `paid` arrives, that next put loses to it, as the earlier put would have.
   * `UNKNOWN_DIGEST` means that any field may be such a win. It is used if the put's store lacked some of what the
   * client had read, or if the put hides changes that the client had not read.
   */
  readonly wins: readonly number[];
  /** The time of the last write that *folded* changes into this value: stored it with them applied. Otherwise 0. */
  readonly foldedMs: number;
}

export const NO_PATHS: readonly number[] = [];

/** The incarnation of a sibling or a change. */
export function incarnationOf(written: {
  readonly causal?: CausalMetadata | undefined;
  readonly incarnation?: Incarnation | undefined;
}): Incarnation {
  return written.incarnation ?? written.causal?.incarnation ?? EARLIEST_INCARNATION;
}

export function sameIncarnation(one: Incarnation | undefined, other: Incarnation | undefined): boolean {
  return one?.firstMs === other?.firstMs && one?.lastMs === other?.lastMs;
}

/** The start times of the distinct incarnations, earliest first. Incarnations that a writer has seen together count as one. */
export function startTimesOf(incarnations: readonly Incarnation[]): readonly number[] {
  const beginnings: number[] = [];
  let joinedUntilMs = -1;
  for (const { firstMs, lastMs } of incarnations.toSorted((one, other) => one.firstMs - other.firstMs)) {
    if (firstMs > joinedUntilMs) beginnings.push(firstMs);
    joinedUntilMs = Math.max(joinedUntilMs, lastMs);
  }
  return beginnings;
}
