// A put replaces a whole object. A partial update instead adds a *change*: a CRDT entry, such as "set `status` to
// `paid`". When a put and a change are concurrent, readers resolve each field separately, by these rules:
// - If the put still has the content that its client read, it left the field alone, and the change applies.
// - If the put modified the field, and missed one change of it, the later write wins.
// - If the put modified the field, and missed several changes of it, the put loses.
// *Causal metadata* is stored with a put, and records what these rules need to know about the put's past. Values
// written before release 0.5.0 have none. See "Deciding a field" in docs/internals/changes.md.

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
   * Hashes of the paths of *disputed* fields, which count as modified although they look untouched. Say that a put sets
   * `status` from `new` to `cancelled`, and the next put sets it back to `new`. Neither has seen a concurrent change
   * from `new` to `paid`. Without this list, the second put would seem to have left `status` alone.
   */
  readonly disputedPathDigests: readonly number[];
  /**
   * The last few *wins* of earlier puts against concurrent changes. Each is a hash of the field's path, the winning
   * content and the losing change's dot. They keep a put from winning with content that it merely carried over:
   * 1. Put P sets `status` to `cancelled`, and wins against a concurrent change to `paid`.
   * 2. Put Q has read both. It edits another field, keeps `cancelled`, and records P's win here.
   * 3. A change from `paid` to `shipped` arrives. P has now missed two changes, so its `cancelled` must lose.
   * 4. But Q has replaced P, and has missed only one change, so Q could win by being later. The recorded win shows that
   *    Q's `cancelled` is really P's, so Q loses.
   * The entry `UNKNOWN_DIGEST` means that the list may be incomplete, so every field is treated as such a win. It is
   * added if the put's store lacked writes that the client had read, or if, under last writer wins, the put supersedes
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
