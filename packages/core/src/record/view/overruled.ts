// Finds overruled deletes and field removals. A delete or a removal that loses a conflict has no value
// that could be a sibling, so it is reported to readers separately from the values.

import { sameDot } from '../causality/dot.ts';
import type { CrdtEntry } from '../entries/crdt-entry.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import type { Removal } from '../objects/shown-object.ts';
import { KEY_PATH } from '../values/paths.ts';
import { CONFLICTS_LISTED_MAX } from './object-versions.ts';
import { KeyView, type ViewOptions } from './shown-key.ts';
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
  // If the put that stored `winner` omits a field, `lostRemovals` can list that as a removal, under the put's dot. With
  // concurrent values, such entries are dropped: the put may lack the field because only another value ever had it.
  const hasRivalValues = siblings.filter((one) => !isTombstone(one)).length > 1;
  const removals = hasRivalValues ? lostRemovals.filter(({ dot }) => !sameDot(dot, winner.dot)) : lostRemovals;
  const deletes = lostDeletes(record, viewOptions).map(({ dot, timeMs }) => ({ path: KEY_PATH, dot, timeMs }));
  return [...deletes, ...removals].slice(0, CONFLICTS_LISTED_MAX);
}

/**
 * The tombstones that lost. A put drops the tombstones that it finds, so a tombstone alongside a stored value is
 * concurrent with it, and has lost. An edit (partial update) keeps tombstones, even if it re-creates the key. So
 * without a stored value, a tombstone has lost only if a visible edit was made without knowledge of the delete.
 */
function lostDeletes(record: VersionedRecord, viewOptions: ViewOptions): readonly Sibling[] {
  const tombstones = record.siblings.filter(isTombstone);
  const tombstonesOverruledBy = (changes: readonly CrdtEntry[] = NONE) =>
    tombstones.filter((tombstone) => changes.some((change) => isOfDeletedKey(change, tombstone)));
  // A fast path for a counter or a hash that was deleted and created again.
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
 * Whether a change (the CRDT entry of an edit) was made to the key that the tombstone deleted, rather than to a
 * re-created key. An edit that found the key deleted has a later timestamp than the tombstone (rule 3 of
 * docs/internals/changes.md), and starts a later incarnation, that is, a new lifetime of the key (rule 9).
 * An incarnation is identified by its start time. If regions created the key concurrently, it has several, from
 * `firstMs` to `lastMs`. The tombstone's incarnation is in its `causal` metadata, which old releases did not write.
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
