// Determines from a client's context how much of each count (one store's share of a counter) the client has seen.
// A put or delete replaces exactly that much, and records it in a *mark*. Counts and marks together are *tallies*.
// A context carries the totals of field counts by path digest. An empty `fieldTotals` means that there were too many.

import type { StoreId } from '../../base/ids.ts';
import { type Context, OF_OTHER_VALUE } from '../causality/context.ts';
import type { Total } from '../causality/totals.ts';
import { covers, descends, type VersionVector } from '../causality/version-vector.ts';
import { liveCounts } from '../entries/counts.ts';
import { byPath, type Count } from '../entries/crdt-entry.ts';
import { type CrdtTable, changesIn } from '../entries/crdt-table.ts';
import { ALL_FIELDS } from '../entries/early-marks.ts';
import { digestOfText } from '../values/digests.ts';
import { KEY_PATH, type Path } from '../values/paths.ts';
import { firstDotOf } from '../view/key-parts.ts';

/** The totals that the client has seen at a path, including those that belong to another of the key's values. */
export function totalsAt(path: Path, { totals, fieldTotals }: Context): Context['totals'] {
  const ofField = (digest: number) => {
    const [own, other] = [fieldTotals?.get(digest), fieldTotals?.get(digest + OF_OTHER_VALUE)];
    return own && other ? new Map([...own, ...other]) : (own ?? other);
  };
  return path === KEY_PATH ? totals : ofField(digestOfText(path));
}

/** How much of a count the client has seen, if the context carries that total or the count has retained it. */
export function seenTotalOf({ path, dot, earlier }: Count, context: Context): Total | undefined {
  return (
    totalsAt(path, context)?.get(dot.store) ??
    earlier.findLast(({ sequence }) => covers(context.vector, { store: dot.store, sequence }))
  );
}

/** A count is replaced entirely if the context has its current total, or has seen its start and has no total for it. */
export function isFullyReplaced(count: Count, context: Context): boolean {
  const total = seenTotalOf(count, context);
  return total ? total.sequence >= count.dot.sequence : covers(context.vector, firstDotOf(count));
}

/** Whether the client has seen part of a field's count, with no record of how much. */
export function hasSeenUnknownPart(table: CrdtTable, context: Context): boolean {
  const pages = table.pagesOfFields().filter(({ summary }) => summary.tallies > 0);
  const isUnknown = (count: Count): boolean =>
    !covers(context.vector, count.dot) && covers(context.vector, firstDotOf(count)) && !seenTotalOf(count, context);
  return changesIn(pages).some((change) => change.kind === 'count' && isUnknown(change));
}

/**
 * Whether the client has read a single value that the store lacks, and that value may include counts
 * of this store's record. At the store where the client read, the put that created the value had
 * replaced those counts, so the context has no information about them.
 */
export function mayHaveSeenCounts(
  table: CrdtTable,
  recordVector: VersionVector,
  { vector, own, totals }: Context,
): boolean {
  if (!own || vector.size > 0 || totals?.size || covers(recordVector, own)) return false;
  const tallied = changesIn(table.pagesOfFields().filter(({ summary }) => summary.tallies > 0));
  return [table.ofKey, ...byPath(tallied)].some((changes) => liveCounts(changes).length > 0);
}

/**
 * The field counts that a client has seen, but that this store's record lacks, each with the digest of its path. If the
 * total is unknown, `ALL_FIELDS` takes the place of the digest: the client has seen all counts up to that write.
 */
export function* countsBeyond(
  recordVector: VersionVector,
  { vector, fieldTotals }: Context,
): Generator<readonly [number, StoreId, Total]> {
  for (const [store, sequence] of fieldTotals?.size === 0 ? vector : [])
    if (!covers(recordVector, { store, sequence })) yield [ALL_FIELDS, store, { sequence, total: 0n }];
  // A client that may not read the key gets 0 for every total.
  for (const [digest, totals] of fieldTotals ?? [])
    for (const [store, seen] of totals)
      if (digest < OF_OTHER_VALUE && !covers(recordVector, { store, sequence: seen.sequence }))
        yield [seen.total === 0n ? ALL_FIELDS : digest, store, seen];
}

/**
 * Removes from a context the field totals that may have been redacted (set to 0), so that no mark gets a false total.
 * That is unnecessary if the store has all writes of the context, because it then has marks with the true totals.
 * Totals of counts that the record lacks are kept too, for `countsBeyond`.
 */
export function withoutHiddenTotals(context: Context, recordVector: VersionVector): Context {
  const { vector, own, totals, fieldTotals, shownAs, version, inherited, incarnation } = context;
  if (!fieldTotals || descends(recordVector, vector)) return context;
  const isKept = ([store, { sequence, total }]: readonly [StoreId, Total]): boolean =>
    total !== 0n || !covers(recordVector, { store, sequence });
  const kept = [...fieldTotals].map(([digest, ofField]) => [digest, new Map([...ofField].filter(isKept))] as const);
  return { vector, own, totals, fieldTotals: new Map(kept), shownAs, version, inherited, incarnation };
}
