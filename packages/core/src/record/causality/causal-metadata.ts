// What a write records of the key as it found it, so that a merge need not guess. Releases before 0.5.0 have written no causal metadata.

import type { VersionVector } from './version-vector.ts';

/**
 * A key begins a new incarnation whenever a write finds it absent. An incarnation is named by the time of that write. The two times differ
 * if the writer saw several incarnations as one key, because regions had created it concurrently.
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
  /** The vector of the put's context, and what it has inherited from other siblings. It is empty if the key surely never had changes. */
  readonly seen: VersionVector;
  /**
   * The digests of the paths that the replaced value had changed, in conflict with a change that the put has not seen. If the put sets such
   * a field back, it has not left it alone.
   */
  readonly disputed: readonly number[];
  /**
   * The last few fields that earlier puts had won against a change, as `digestOfWin` names them. A put that still holds such a value has only
   * carried it along. So it loses to the successors of that change, as the earlier put would have. `UNKNOWN_DIGEST` says that its
   * store lacked some of what the client had read, or that it hides changes which the client had not read. Any field may then be such a win.
   */
  readonly wins: readonly number[];
  /** The time of the last write that has folded changes into this value, or 0. */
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

/** The times at which separate incarnations began, the earliest first. Incarnations that a writer has seen together are one. */
export function startTimesOf(incarnations: readonly Incarnation[]): readonly number[] {
  const beginnings: number[] = [];
  let joinedUntilMs = -1;
  for (const { firstMs, lastMs } of incarnations.toSorted((one, other) => one.firstMs - other.firstMs)) {
    if (firstMs > joinedUntilMs) beginnings.push(firstMs);
    joinedUntilMs = Math.max(joinedUntilMs, lastMs);
  }
  return beginnings;
}
