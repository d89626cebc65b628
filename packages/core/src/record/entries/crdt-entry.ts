// What edits add to a record of an eventual namespace. docs/internals/changes.md has the rules. An end is a time in milliseconds since
// 1970, or `NEVER`.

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
  readonly path: Path;
  readonly dot: Dot;
  readonly timeMs: number;
  /** Marks have none, because they outlast the incarnations of a key. Neither have the changes of release 0.4.0. */
  readonly incarnation?: Incarnation | undefined;
}

/** Sets a field, or removes it. */
export interface FieldEntry extends EntryBase {
  readonly kind: 'field';
  /** JSON, or `null` for a removal. The only object is `{}`: the members of an object are changes of their own. */
  readonly value: Uint8Array | null;
  /** Fields that no value has are shown in the order of their places, which is the order in which they were added. */
  readonly place: number;
  /** The digest of what the writer saw in the field. If a concurrent put has the same there, that put has left the field alone. */
  readonly was: number;
  /** The changes that this field had before, each with its `was`, the oldest first. A put may have read the field before any of them. */
  readonly earlier: readonly { readonly dot: Dot; readonly was: number }[];
  /** The values that the writer had seen. */
  readonly over: readonly Dot[];
  /** Whether this removes a field that none of those values has. It then matters only to a concurrent put, and is not kept for long. */
  readonly isSpare: boolean;
}

/** One store's share of a counter. Each increment replaces it by one with a new dot. */
export interface Count extends EntryBase {
  readonly kind: 'count';
  /** The sequence of the first increment. A store starts a new count after its previous one was replaced. */
  readonly start: Sequence;
  /** The sum of the store's increments since `start`. */
  readonly total: Amount;
  /** The totals before the last few increments, the oldest first. Only an object that has had more counts than a context can carry has them. */
  readonly earlier: readonly Total[];
  readonly place: number;
  /** When the key would have ended as the writer saw it. Only a count of the key itself has an end and a session. */
  readonly endMs: number;
  readonly session: VersionVector;
}

/** Says that a write has replaced the count of the store `of`, which was `total` after that store's write `upTo`. */
export interface Mark extends EntryBase {
  readonly kind: 'mark';
  readonly of: StoreId;
  readonly upTo: Sequence;
  readonly total: Amount;
  /** Set if nobody knew that total, so that `total` is a later one. The field then shows the count as a conflict. */
  readonly isInexact?: boolean | undefined;
}

/** Says when the whole key ends. It holds no value, so it cannot bring back one that was replaced. */
export interface TtlEntry extends EntryBase {
  readonly kind: 'ttl';
  readonly endMs: number;
  /** Whether the edit that created the key named no TTL. Such a TTL gives way to any other. */
  readonly isImplied: boolean;
  /** The values that the writer had seen. They end with the TTL even if their own was longer. */
  readonly over: readonly Dot[];
  readonly session: VersionVector;
}

/** Stands for the last edit of an object's fields. A creation also makes the object exist without a value. */
export interface Stamp extends EntryBase {
  readonly kind: 'creation' | 'stamp';
  readonly type: ObjectType;
  /** When the key would have ended as the writer saw it. */
  readonly endMs: number;
  /** What the sessions of this edit and of those before it had seen. */
  readonly session: VersionVector;
}

export const NEVER = Number.POSITIVE_INFINITY;

export function endOfExpiry(expiresAtMs: number | null): number {
  return expiresAtMs ?? NEVER;
}

export function expiryOfEnd(endMs: number): number | null {
  return endMs === NEVER ? null : endMs;
}

/** Orders changes by path, and those of one path with the latest first. It returns 0 only for copies of one change. */
export function compareChanges(left: CrdtEntry, right: CrdtEntry): number {
  if (left.path !== right.path) return left.path < right.path ? -1 : 1;
  return right.timeMs - left.timeMs || compareDots(right.dot, left.dot) || compareTexts(rankOf(left), rankOf(right));
}

function rankOf(change: CrdtEntry): string {
  return change.kind === 'mark' ? `mark ${change.of}` : change.kind;
}

function compareTexts(left: string, right: string): number {
  return left === right ? 0 : left < right ? -1 : 1;
}

/** Divides sorted changes into those of each path. */
export function* byPath(changes: Iterable<CrdtEntry>): Generator<readonly CrdtEntry[]> {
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
