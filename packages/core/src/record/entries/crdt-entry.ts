// In an eventual namespace, a put stores a whole value. An *edit* (setting a field, an increment, a new TTL) does not,
// because whole values conflict. It adds CRDT entries, called *changes*, which readers apply on top of the values.
// After a put of `{"a":1}` and an edit that sets `a` to 2, the record holds both, and readers see `{"a":2}`.
// docs/internals/changes.md has the rules.
//
// Several kinds of change have these properties:
// - `endMs`: an expiry time in milliseconds since 1970, or `NEVER`.
// - `session`: the writer's session token. A reader's session adds it, and so also sees what the writer had seen.

import type { Sequence, StoreId } from '../../base/ids.ts';
import type { Incarnation } from '../causality/causal-metadata.ts';
import { compareDots, type Dot } from '../causality/dot.ts';
import type { Total } from '../causality/totals.ts';
import type { VersionVector } from '../causality/version-vector.ts';
import type { Amount } from '../values/amount.ts';
import type { ObjectType } from '../values/object-types.ts';
import type { Path } from '../values/paths.ts';

export type CrdtEntry = FieldEntry | Count | Mark | TtlEntry | Stamp;

interface EntryBase {
  /** The field that the change applies to. It is empty for a *key-level* change, which applies to the whole key. */
  readonly path: Path;
  readonly dot: Dot;
  readonly timeMs: number;
  /**
   * The *incarnation* that the change belongs to: one lifetime of the key, from its creation until it is deleted or
   * expires. Unset for a `Mark`, which outlives incarnations, and for changes written by release 0.4.0.
   */
  readonly incarnation?: Incarnation | undefined;
}

/** Sets a field, or removes it. */
export interface FieldEntry extends EntryBase {
  readonly kind: 'field';
  /** JSON, or `null` for a removal. The only object stored here is `{}`: an object's members are separate changes. */
  readonly value: Uint8Array | null;
  /** The field's position in insertion order. It orders the fields that edits have added to a value. */
  readonly place: number;
  /**
   * The digest of the content that this change overwrote. A put does not say which fields its client has changed. If an
   * edit sets `a` from 1 to 2, and a concurrent put still has 1, this digest shows that the put left `a` unchanged.
   */
  readonly previousDigest: number;
  /** The field's previous changes, oldest first. A put that missed several is compared with the first it missed. */
  readonly earlier: readonly { readonly dot: Dot; readonly previousDigest: number }[];
  /** The dots of the stored values (puts) that the writer had seen. This change overrides the field in those values. */
  readonly seenValueDots: readonly Dot[];
  /**
   * Whether this removes a field that none of the values in `seenValueDots` has. Such a removal matters only to a
   * concurrent put, and is not kept for long.
   */
  readonly removesUnstoredField: boolean;
}

/** One store's share of a counter. Each increment replaces it with a count that has a new dot. */
export interface Count extends EntryBase {
  readonly kind: 'count';
  /** The sequence of the first increment. A store starts a new count after its previous one was replaced. */
  readonly start: Sequence;
  /** The sum of the store's increments since `start`. */
  readonly total: Amount;
  /**
   * The last few values of `total`, oldest first. A `Mark` needs the total that a client read, which is normally in the
   * client's context. This list is kept only once the object has had too many counts for a context to carry them.
   */
  readonly earlier: readonly Total[];
  /** The field's position in insertion order, as in a `FieldEntry`. */
  readonly place: number;
  /** The key's expiry time as the writer saw it. Only a key-level count has one. */
  readonly endMs: number;
  /** Empty unless this is a key-level count. */
  readonly session: VersionVector;
}

/**
 * Records that a write has replaced the count of the store `countStore`, which was `total` after that store's write
 * `upTo`. Readers subtract `total` from the count, so that later increments still show. If store A has added 5 and a
 * client that saw only 3 overwrites the counter, the mark's `total` is 3, and 2 survive.
 */
export interface Mark extends EntryBase {
  readonly kind: 'mark';
  readonly countStore: StoreId;
  readonly upTo: Sequence;
  readonly total: Amount;
  /**
   * Set if the count's total at `upTo` was unknown. `total` is then a later total, so subtracting it may hide
   * increments that the client never saw. Readers therefore also get the whole count, as a conflicting value.
   */
  readonly isInexact?: boolean | undefined;
}

/** Sets the expiry time of the whole key. It holds no value, so it cannot resurrect a replaced value. */
export interface TtlEntry extends EntryBase {
  readonly kind: 'ttl';
  readonly endMs: number;
  /** Set if the edit that created the key specified no TTL, so that this is the default. Any other TTL overrides it. */
  readonly isDefaultTtl: boolean;
  /** The dots of the values that the writer had seen. They expire with this TTL even if their own TTL was longer. */
  readonly seenValueDots: readonly Dot[];
  readonly session: VersionVector;
}

/**
 * A key-level entry that records the latest edit of an object's fields. Its kind is `creation` if the edit may create
 * the key, and otherwise `stamp`. A `creation` also makes the object exist even if no put has stored a value.
 */
export interface Stamp extends EntryBase {
  readonly kind: 'creation' | 'stamp';
  readonly type: ObjectType;
  /** The key's expiry time as the writer saw it. */
  readonly endMs: number;
  /** The merged session tokens of this edit and the edits before it. */
  readonly session: VersionVector;
}

export const NEVER = Number.POSITIVE_INFINITY;

export function nullToNever(expiresAtMs: number | null): number {
  return expiresAtMs ?? NEVER;
}

export function neverToNull(endMs: number): number | null {
  return endMs === NEVER ? null : endMs;
}

/** Orders changes by path, and latest first within a path. Returns 0 only for copies of the same change. */
export function compareChanges(left: CrdtEntry, right: CrdtEntry): number {
  if (left.path !== right.path) return left.path < right.path ? -1 : 1;
  return (
    right.timeMs - left.timeMs ||
    compareDots(right.dot, left.dot) ||
    compareTexts(tieBreakerOf(left), tieBreakerOf(right))
  );
}

function tieBreakerOf(change: CrdtEntry): string {
  return change.kind === 'mark' ? `mark ${change.countStore}` : change.kind;
}

function compareTexts(left: string, right: string): number {
  return left === right ? 0 : left < right ? -1 : 1;
}

/** Groups sorted changes by path. */
export function* groupByPath(changes: Iterable<CrdtEntry>): Generator<readonly CrdtEntry[]> {
  let group: CrdtEntry[] = [];
  for (const change of changes) {
    if (group.length > 0 && change.path !== group[0]?.path) {
      yield group;
      group = [];
    }
    group.push(change);
  }
  if (group.length > 0) yield group;
}
