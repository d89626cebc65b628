// Applies an increment to the writing store's count, its share of a counter.

import { invariant } from '../../base/invariant.ts';
import { join } from '../causality/version-vector.ts';
import { liveCounts } from '../entries/counts.ts';
import type { Count } from '../entries/crdt-entry.ts';
import type { Amount } from '../values/amount.ts';
import type { Path } from '../values/paths.ts';
import { isLegacyChange } from '../view/key-parts.ts';
import type { Draft } from './draft.ts';

/**
 * The number of earlier totals that a count keeps. A write still replaces exactly what its client has
 * read if the store has made up to this many increments since.
 */
const EARLIER_TOTALS_MAX = 8;

/**
 * Adds to the writing store's count at a path, or starts a new count. The record must have that store's last count: otherwise the
 * new count starts at zero, and replaces the earlier increments on other replicas. With `keepsEarlier`, the count keeps its last
 * totals. It continues to do so when the object has fewer counts again, because clients may still hold contexts without totals.
 */
export function addCount(
  draft: Draft,
  path: Path,
  by: Amount,
  rest: Pick<Count, 'place' | 'endMs' | 'session'>,
  keepsEarlier = false,
): void {
  const { dot, incarnation } = draft.writing;
  const own = liveCounts(draft.at(path)).find((count) => count.dot.store === dot.store && !isLegacyChange(count));
  // A mark identifies a total by its sequence, so two totals of one count must never share a sequence.
  invariant(
    !own || own.dot.sequence < dot.sequence,
    'rule 4 of merging: a store replaces its count only by one with a later dot',
  );
  if (own) draft.drop([own]);
  draft.add({
    kind: 'count',
    path,
    dot,
    timeMs: draft.timeMs,
    incarnation,
    start: own?.start ?? dot.sequence,
    total: (own?.total ?? 0n) + by,
    earlier:
      own && (keepsEarlier || own.earlier.length > 0)
        ? [...own.earlier, { sequence: own.dot.sequence, total: own.total }].slice(-EARLIER_TOTALS_MAX)
        : [],
    place: rest.place,
    endMs: rest.endMs,
    session: own ? join(own.session, rest.session) : rest.session,
  });
}
