// Causal metadata records the state in which a write found its key, so that a merge need not infer it.
// Releases before 0.5.0 wrote no causal metadata.
//
// A *change* is a CRDT entry, which a partial update adds to a record. A put does not say which fields its client
// modified, so readers use this metadata to resolve each field between a put and concurrent changes.

import type { VersionVector } from './version-vector.ts';

/**
 * One lifetime of a key. A new incarnation starts whenever a write finds the key absent, and is identified by the time of that
 * write. Normally `firstMs` and `lastMs` both hold that time. If regions created the key concurrently, a writer that
 * sees their incarnations joins them, and records the earliest and the latest start.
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
   * The writes that the put had seen, directly or indirectly: the vector of its context, plus what had been seen by
   * the writers of the values that its client read. Empty if the key is known never to have had changes.
   */
  readonly seen: VersionVector;
  /**
   * The digests of the paths of *disputed* fields, which count as modified even if they look untouched. For example, a
   * put sets `status` from `new` to `cancelled`, while a concurrent change sets it to `paid`. The next put, which has
   * not seen that change either, sets it back to `new`. Without this list, that put would seem to have left it alone.
   */
  readonly disputedPathDigests: readonly number[];
  /**
   * The digests of the last few field conflicts that earlier puts won against a concurrent change. For example:
   * 1. Put P sets `status` to `cancelled`, and wins against a concurrent change to `paid`.
   * 2. Put Q follows P and leaves `cancelled` in place. This list records P's win.
   * 3. A change from `paid` to `shipped` arrives. P would lose to it, because a put that has missed several changes of
   *    a field loses. The recorded win makes Q lose too.
   * The special entry `UNKNOWN_DIGEST` means that the list may be incomplete, so any field may hold such a win. It is
   * added if the put's store lacked some of what the client had read, or if the put supersedes, under last writer wins,
   * writes that the client had not read.
   */
  readonly winDigests: readonly number[];
  /** The time of the last write that *folded* changes into this value: stored it with them applied. Otherwise 0. */
  readonly foldedMs: number;
}

/** An empty list of digests, for `disputedPathDigests` and `winDigests`. */
export const EMPTY_DIGEST_LIST: readonly number[] = [];

/** The incarnation of a sibling or a change. */
export function incarnationOf(entry: {
  readonly causal?: CausalMetadata | undefined;
  readonly incarnation?: Incarnation | undefined;
}): Incarnation {
  return entry.incarnation ?? entry.causal?.incarnation ?? EARLIEST_INCARNATION;
}

export function sameIncarnation(one: Incarnation | undefined, other: Incarnation | undefined): boolean {
  return one?.firstMs === other?.firstMs && one?.lastMs === other?.lastMs;
}

/** The start times of the distinct incarnations, earliest first. Incarnations that a writer has seen together count as one. */
export function startTimesOf(incarnations: readonly Incarnation[]): readonly number[] {
  const startTimes: number[] = [];
  let joinedUntilMs = -1;
  for (const { firstMs, lastMs } of incarnations.toSorted((one, other) => one.firstMs - other.firstMs)) {
    if (firstMs > joinedUntilMs) startTimes.push(firstMs);
    joinedUntilMs = Math.max(joinedUntilMs, lastMs);
  }
  return startTimes;
}
