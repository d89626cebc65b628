// Works out which increments of a counter a client has seen, so that its put or delete replaces exactly those ("Counts
// and marks" in docs/internals/changes.md).
//
// A counter is stored as one *count* per store: the sum of that store's increments, with the dot of the latest. Say a
// client reads while store A's count is 3. Its context then carries a *total* for A: the amount 3, and the sequence of
// the last increment in it. A adds 2 more, and the client puts a new value. The put cannot drop the count, now 5. It
// records a *mark* of 3 instead, which readers subtract, so the 2 unseen increments survive.
//
// A counter is either the whole key, or a field of an object. A context has the key's totals in `totals`, and the
// fields' in `fieldTotals`, by a digest of each field's path. Field totals can be missing in two ways:
// - If there are too many for a context, `fieldTotals` is an empty map.
// - If the client may lack read permission, their amounts are *hidden*: given as 0.

import type { StoreId } from '../../base/ids.ts';
import { type Context, OTHER_VALUE_DIGEST_OFFSET } from '../causality/context.ts';
import type { Total } from '../causality/totals.ts';
import { covers, descends, type VersionVector } from '../causality/version-vector.ts';
import { lastMarkOf, liveCounts } from '../entries/counts.ts';
import { type Count, type CrdtEntry, groupByPath } from '../entries/crdt-entry.ts';
import { type CrdtTable, decodePageChanges } from '../entries/crdt-table.ts';
import { ALL_FIELDS } from '../entries/early-marks.ts';
import { digestOfText } from '../values/digests.ts';
import { KEY_PATH, type Path } from '../values/paths.ts';
import { firstDotOf } from '../view/key-parts.ts';

/**
 * The totals that the client has seen of the counter at `path`, which is `KEY_PATH` for the whole key.
 * A client may read siblings X and Y, and replace only X. Its context flags the field totals that belong to Y by adding
 * `OTHER_VALUE_DIGEST_OFFSET` to their digests. The client has seen both kinds, so the result includes both.
 */
export function seenTotalsAt(path: Path, { totals, fieldTotals }: Context): Context['totals'] {
  const ofField = (digest: number) => {
    const [ofClientValue, ofOtherValues] = [
      fieldTotals?.get(digest),
      fieldTotals?.get(digest + OTHER_VALUE_DIGEST_OFFSET),
    ];
    return ofClientValue && ofOtherValues
      ? new Map([...ofClientValue, ...ofOtherValues])
      : (ofClientValue ?? ofOtherValues);
  };
  return path === KEY_PATH ? totals : ofField(digestOfText(path));
}

/**
 * How much of a count the client has seen, or `undefined` if that is unknown. If the context has no total for the
 * count, the answer may be in `earlier`, where the count remembers its last few totals.
 */
export function seenTotalOf({ path, dot, earlier }: Count, context: Context): Total | undefined {
  return (
    seenTotalsAt(path, context)?.get(dot.store) ??
    earlier.findLast(({ sequence }) => covers(context.vector, { store: dot.store, sequence }))
  );
}

/**
 * Whether the client's write replaces the whole count. It does if the client has seen the count's latest total, or a
 * part whose amount is unknown. `changes` are those at the count's path.
 */
export function isFullyReplaced(count: Count, context: Context, changes: readonly CrdtEntry[]): boolean {
  const total = seenTotalOf(count, context);
  return total ? total.sequence >= count.dot.sequence : hasSeenUnmarkedPart(count, context, changes);
}

/** Whether the client has seen part of a field's count, with no record of how much. */
export function hasSeenUnknownPartOfCount(table: CrdtTable, context: Context): boolean {
  const pages = table.pagesOfFields().filter(({ summary }) => summary.countsAndMarks > 0);
  const isUnknown = (count: Count): boolean =>
    !covers(context.vector, count.dot) &&
    !seenTotalOf(count, context) &&
    hasSeenUnmarkedPart(count, context, table.at(count.path));
  return decodePageChanges(pages).some((change) => change.kind === 'count' && isUnknown(change));
}

/**
 * Whether the client has seen increments of a count that no exact mark has replaced yet. If a mark, such as that of the
 * client's own previous put, covers all that the client has seen, the write has nothing left to replace.
 */
function hasSeenUnmarkedPart(count: Count, { vector }: Context, changes: readonly CrdtEntry[]): boolean {
  if (!covers(vector, firstDotOf(count))) return false;
  const { store } = count.dot;
  const mark = lastMarkOf(store, changes);
  return !mark || mark.isInexact === true || mark.upTo < (vector.get(store) ?? 0);
}

/**
 * Whether the client read a single value that this store lacks, and that may include this store's counts. Say a client
 * read a count of 5 at store A, and put the value 5, which replaced the count. A second client reads that value, and
 * gets a context with only the put's dot. It writes here, where the count still exists and the put has not arrived.
 * This store cannot tell whether the second client's value includes the 5.
 */
export function mayHaveSeenCounts(
  table: CrdtTable,
  recordVector: VersionVector,
  { vector, extraDot: valueDot, totals }: Context,
): boolean {
  if (!valueDot || vector.size > 0 || totals?.size || covers(recordVector, valueDot)) return false;
  const entriesOfCounterPages = decodePageChanges(
    table.pagesOfFields().filter(({ summary }) => summary.countsAndMarks > 0),
  );
  return [table.keyLevelChanges, ...groupByPath(entriesOfCounterPages)].some(
    (changes) => liveCounts(changes).length > 0,
  );
}

/**
 * The field totals whose increments have not reached this store, as `[path digest, store, total]`. The write records a
 * mark for each, which applies once the count arrives. Totals flagged with `OTHER_VALUE_DIGEST_OFFSET` are skipped,
 * because their sibling keeps those increments.
 * If amounts are missing or hidden, the digest is `ALL_FIELDS`. Such a mark has no amount: it replaces that store's
 * increments up to `total.sequence`, in every field.
 */
export function* seenCountsNotYetReceived(
  recordVector: VersionVector,
  { vector, fieldTotals }: Context,
): Generator<readonly [number, StoreId, Total]> {
  for (const [store, sequence] of fieldTotals?.size === 0 ? vector : [])
    if (!covers(recordVector, { store, sequence })) yield [ALL_FIELDS, store, { sequence, total: 0n }];
  // An amount of 0 may be a hidden one.
  for (const [digest, totals] of fieldTotals ?? [])
    for (const [store, seen] of totals)
      if (digest < OTHER_VALUE_DIGEST_OFFSET && !covers(recordVector, { store, sequence: seen.sequence }))
        yield [seen.total === 0n ? ALL_FIELDS : digest, store, seen];
}

/**
 * Removes field totals of 0 from a context, because they may be hidden amounts: a mark of 0 for a count of 5 would
 * leave the 5 in place. A context has a hidden amount only where the record that it came from already had a mark with
 * the true amount. So if this store has all writes of the context, it has those marks too, and nothing is removed.
 * A total whose increments have not reached this store also stays, for `seenCountsNotYetReceived`.
 */
export function withoutHiddenTotals(context: Context, recordVector: VersionVector): Context {
  const { vector, extraDot, totals, fieldTotals, valueSelector, versionDigest, inherited, incarnation } = context;
  if (!fieldTotals || descends(recordVector, vector)) return context;
  const isKept = ([store, { sequence, total }]: readonly [StoreId, Total]): boolean =>
    total !== 0n || !covers(recordVector, { store, sequence });
  const keptTotals = [...fieldTotals].map(
    ([digest, ofField]) => [digest, new Map([...ofField].filter(isKept))] as const,
  );
  return {
    vector,
    extraDot,
    totals,
    fieldTotals: new Map(keptTotals),
    valueSelector,
    versionDigest,
    inherited,
    incarnation,
  };
}
