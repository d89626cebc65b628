// Determines from a client's context how many increments the client has seen, so that its put or delete replaces
// exactly those.
//
// Store A has added 5 to a counter: that sum is A's *count*. The client read when it was 3, so its context carries a
// *total* of 3 for A. Its put records a *mark* of 3, which readers subtract, so 2 survive.
// A `Total` also has the `sequence` of the last increment in it. A count's `dot` is that of its latest increment, and
// `firstDotOf` gives that of its first.
//
// A context has the totals of the key's own counter in `totals`, and those of counter fields in `fieldTotals`, keyed by
// a digest of the field's path. If there were too many to carry, `fieldTotals` is an empty map.
// A record stores counts and marks in pages, and a page's `summary.countsAndMarks` says how many of both it has.

import type { StoreId } from '../../base/ids.ts';
import { type Context, OTHER_VALUE_DIGEST_OFFSET } from '../causality/context.ts';
import type { Total } from '../causality/totals.ts';
import { covers, descends, type VersionVector } from '../causality/version-vector.ts';
import { liveCounts } from '../entries/counts.ts';
import { type Count, groupByPath } from '../entries/crdt-entry.ts';
import { type CrdtTable, decodePageChanges } from '../entries/crdt-table.ts';
import { ALL_FIELDS } from '../entries/early-marks.ts';
import { digestOfText } from '../values/digests.ts';
import { KEY_PATH, type Path } from '../values/paths.ts';
import { firstDotOf } from '../view/key-parts.ts';

/**
 * The totals that the client has seen of the counter at `path`, which is `KEY_PATH` for the key's own counter.
 * If a counter field belongs to a sibling that the client read but does not replace, `fieldTotals` has its totals under
 * the path's digest plus `OTHER_VALUE_DIGEST_OFFSET`. The result includes those totals too.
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
 * How much of a count the client has seen. If the context has no total for it, this falls back on `earlier`, where a
 * count may remember its totals before its last few increments. `undefined` if neither has the answer.
 */
export function seenTotalOf({ path, dot, earlier }: Count, context: Context): Total | undefined {
  return (
    seenTotalsAt(path, context)?.get(dot.store) ??
    earlier.findLast(({ sequence }) => covers(context.vector, { store: dot.store, sequence }))
  );
}

/**
 * Whether the client's write replaces the whole count. It does if the client has seen the count's latest total. If the
 * total that it saw is unknown, having seen the count's first increment is enough.
 */
export function isFullyReplaced(count: Count, context: Context): boolean {
  const total = seenTotalOf(count, context);
  return total ? total.sequence >= count.dot.sequence : covers(context.vector, firstDotOf(count));
}

/** Whether the client has seen part of a field's count, with no record of how much. */
export function hasSeenUnknownPartOfCount(table: CrdtTable, context: Context): boolean {
  const pages = table.pagesOfFields().filter(({ summary }) => summary.countsAndMarks > 0);
  const isUnknown = (count: Count): boolean =>
    !covers(context.vector, count.dot) && covers(context.vector, firstDotOf(count)) && !seenTotalOf(count, context);
  return decodePageChanges(pages).some((change) => change.kind === 'count' && isUnknown(change));
}

/**
 * Whether the client may have seen increments that its context does not mention. Say that a put at store A replaced a
 * count of 5 with the value 5. The client read only that value, so its context has just the put's dot (`extraDot`).
 * This store lacks the put and still has the count, and cannot tell whether the client's value includes it.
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
 * The field counts that a client has seen, but that this store's record lacks, as `[path digest, store, total]`.
 * If the amount is unknown, `ALL_FIELDS` takes the place of the digest. That means: in every field, the client has seen
 * that store's increments up to `total.sequence`.
 */
export function* seenCountsNotYetReceived(
  recordVector: VersionVector,
  { vector, fieldTotals }: Context,
): Generator<readonly [number, StoreId, Total]> {
  for (const [store, sequence] of fieldTotals?.size === 0 ? vector : [])
    if (!covers(recordVector, { store, sequence })) yield [ALL_FIELDS, store, { sequence, total: 0n }];
  // A client that may not read the key gets 0 for every total.
  for (const [digest, totals] of fieldTotals ?? [])
    for (const [store, seen] of totals)
      if (digest < OTHER_VALUE_DIGEST_OFFSET && !covers(recordVector, { store, sequence: seen.sequence }))
        yield [seen.total === 0n ? ALL_FIELDS : digest, store, seen];
}

/**
 * A client that may write the key but not read it gets 0 for every field total. This removes totals of 0 from the
 * context, so that its put does not record a mark of 0 for a count that was really 5. There are two exceptions:
 * - If the store has all writes of the context, nothing is removed, because it already has marks with the true totals.
 * - A total whose increments have not reached this store stays, because `seenCountsNotYetReceived` must report it.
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
