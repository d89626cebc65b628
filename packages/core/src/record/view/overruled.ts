// Finds overruled deletes and field removals. A delete or a removal that loses a conflict has no value
// that could be a sibling, so it is reported to readers separately from the values.

import { sameDot } from '../causality/dot.ts';
import type { CrdtEntry } from '../entries/crdt-entry.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import type { Removal } from '../objects/shown-object.ts';
import { KEY_PATH } from '../values/paths.ts';
import { CONFLICTS_NAMED_MAX } from './object-versions.ts';
import { ShownKey, type ViewOptions } from './shown-key.ts';
import type { WholeValue } from './whole-values.ts';

const NONE: readonly never[] = [];

/** The deletes, followed by the field removals, despite which a key shows `winner`. `winner` is the first of the key's `shownValues`. */
export function overruledIn(record: VersionedRecord, winner: WholeValue, viewOptions: ViewOptions): readonly Removal[] {
  const { siblings } = record;
  const { lostRemovals = NONE } = winner;
  if (lostRemovals.length === 0 && !siblings.some(isTombstone)) return NONE;
  // If there are concurrent values, a put may lack a field simply because only the other value has ever had it.
  const hasRivalValues = siblings.filter((one) => !isTombstone(one)).length > 1;
  const removals = hasRivalValues ? lostRemovals.filter(({ dot }) => !sameDot(dot, winner.dot)) : lostRemovals;
  const deletes = lostDeletes(record, viewOptions).map(({ dot, timeMs }) => ({ path: KEY_PATH, dot, timeMs }));
  return [...deletes, ...removals].slice(0, CONFLICTS_NAMED_MAX);
}

/**
 * A put drops the tombstones that it finds, so a tombstone alongside a value has lost. An edit keeps
 * tombstones, even if it re-creates the key.
 */
function lostDeletes(record: VersionedRecord, viewOptions: ViewOptions): readonly Sibling[] {
  const tombstones = record.siblings.filter(isTombstone);
  const outlivedBy = (changes: readonly CrdtEntry[] = NONE) =>
    tombstones.filter((tombstone) => changes.some((change) => isOfDeletedKey(change, tombstone)));
  // A fast path for a counter or a hash that was deleted and created again.
  if (tombstones.length === record.siblings.length && outlivedBy(record.changes?.ofKey).length === 0) return NONE;
  const { values, counts, parts } = new ShownKey(record, viewOptions);
  return values.some(({ sources }) => sources.length > 0) ? tombstones : outlivedBy([...counts, ...parts.creations]);
}

/**
 * An edit that found the key deleted has a later timestamp than the tombstone (rule 3 of
 * docs/internals/changes.md), and starts a later incarnation (rule 9).
 */
function isOfDeletedKey({ kind, timeMs, incarnation }: CrdtEntry, { timeMs: deletedMs, causal }: Sibling): boolean {
  if (kind === 'mark') return false;
  return (
    timeMs <= deletedMs ||
    (incarnation !== undefined && causal !== undefined && incarnation.firstMs <= causal.incarnation.lastMs)
  );
}

function isTombstone({ body }: Sibling): boolean {
  return body === null;
}
