// Finds the deletes and field removals that were *overruled*: the key or field still shows, because a concurrent write
// won. They have no value that could be listed as a sibling, so reads report them separately.
//
// A key is written by puts, which store a whole value, and by *edits* (partial updates), which add CRDT entries called
// *changes*. See law 9 in docs/internals/changes.md.

import { sameDot } from '../causality/dot.ts';
import type { CrdtEntry } from '../entries/crdt-entry.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import type { Removal } from '../objects/resolved-object.ts';
import { KEY_PATH } from '../values/paths.ts';
import { KeyView, type ViewOptions } from './key-view.ts';
import { CONFLICTS_LISTED_MAX } from './object-versions.ts';
import type { WholeValue } from './whole-values.ts';

const NONE: readonly never[] = [];

/** Lists the deletes that lost a conflict, then the field removals that did. `winner` is the first visible value. */
export function findOverruledRemovals(
  record: VersionedRecord,
  winner: WholeValue,
  viewOptions: ViewOptions,
): readonly Removal[] {
  const { siblings } = record;
  const { lostRemovals = NONE } = winner;
  if (lostRemovals.length === 0 && !siblings.some(isTombstone)) return NONE;
  // A put can lose a removal too: a client reads `{a, b}` and puts `{a}`, while an edit sets `b`. `winner` is then that
  // put with `b` added, and `lostRemovals` lists `b` under the put's dot. But if there are several values, `b` may have
  // belonged only to another of them, so the put's removals are not reported.
  const hasRivalValues = siblings.filter((one) => !isTombstone(one)).length > 1;
  const removals = hasRivalValues ? lostRemovals.filter(({ dot }) => !sameDot(dot, winner.dot)) : lostRemovals;
  const deletes = lostDeletes(record, viewOptions).map(({ dot, timeMs }) => ({ path: KEY_PATH, dot, timeMs }));
  return [...deletes, ...removals].slice(0, CONFLICTS_LISTED_MAX);
}

/**
 * The tombstones that lost. A put replaces the tombstones that it finds, so a tombstone alongside a stored value is
 * concurrent with that value, and has lost. An edit keeps tombstones, even when it re-creates the key. So if no stored
 * value is visible, a tombstone has lost only if a visible edit was made without knowledge of the delete.
 */
function lostDeletes(record: VersionedRecord, viewOptions: ViewOptions): readonly Sibling[] {
  const tombstones = record.siblings.filter(isTombstone);
  const tombstonesOverruledBy = (changes: readonly CrdtEntry[] = NONE) =>
    tombstones.filter((tombstone) => changes.some((change) => isOfDeletedKey(change, tombstone)));
  // Avoid building the view for a counter or hash that edits have simply re-created after the delete.
  if (
    tombstones.length === record.siblings.length &&
    tombstonesOverruledBy(record.changes?.keyLevelChanges).length === 0
  )
    return NONE;
  // A visible value has no `sources` (stored values) if edits alone have produced it. Only two kinds of edit can do
  // that: increments (`counts`), and field edits that may create the key, such as `HSET` (`creations`).
  const { values, counts, parts } = new KeyView(record, viewOptions);
  return values.some(({ sources }) => sources.length > 0)
    ? tombstones
    : tombstonesOverruledBy([...counts, ...parts.creations]);
}

/**
 * Whether a change was made to the key that the tombstone deleted, rather than to a re-created key. An edit that finds
 * the key deleted gets a later time than the tombstone, and starts a new *incarnation* (lifetime) of the key. So the
 * change belongs to the deleted key if its time is not later, or if its incarnation did not start later.
 * An incarnation's start is a range, `firstMs` to `lastMs`, because several regions may create the key concurrently.
 * Writes of old releases record no incarnation, so only their times are compared.
 */
function isOfDeletedKey({ kind, timeMs, incarnation }: CrdtEntry, { timeMs: deletedMs, causal }: Sibling): boolean {
  // A mark only records how much of a counter was overwritten. It shows no data, so it cannot overrule a delete.
  if (kind === 'mark') return false;
  return (
    timeMs <= deletedMs ||
    (incarnation !== undefined && causal !== undefined && incarnation.firstMs <= causal.incarnation.lastMs)
  );
}

function isTombstone({ body }: Sibling): boolean {
  return body === null;
}
