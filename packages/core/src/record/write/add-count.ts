// Applies an increment to a counter in an eventual key. A counter is the sum of one *count* per store, and each store
// increments only its own count.

import { invariant } from '../../base/invariant.ts';
import { join } from '../causality/version-vector.ts';
import { liveCounts } from '../entries/counts.ts';
import type { Count } from '../entries/crdt-entry.ts';
import type { Amount } from '../values/amount.ts';
import type { Path } from '../values/paths.ts';
import { isLegacyChange } from '../view/key-parts.ts';
import type { Draft } from './draft.ts';

/**
 * The number of earlier totals that a count can keep (see `addCount`). If the count has been incremented at most this
 * many times since a client read it, that client's put can still look up the total that it read.
 */
const EARLIER_TOTALS_MAX = 8;

/**
 * Adds to the writing store's count at a path, or starts a new count. The record must have that store's last count: otherwise the
 * new count starts at zero, and replaces the earlier increments on other replicas.
 *
 * Say that a client reads the count at 3, the count grows to 5, and the client then puts a new value. The put must
 * replace only the 3, so the client's context normally carries that total. If an object has too many counters for a
 * context, pass `keepsEarlier`: the count then remembers its own last totals in `earlier`. Once `earlier` is in use,
 * it is maintained even without the flag, because clients may still hold contexts without totals.
 *
 * `properties` has the field's position in its object (`place`), the key's expiry time, and the writer's session token.
 * A count's `start` is the sequence number of its first increment. A *legacy* count, which release 0.3.0 stored as a
 * sibling, is never continued. docs/internals/changes.md has the numbered rules.
 */
export function addCount(
  draft: Draft,
  path: Path,
  increment: Amount,
  properties: Pick<Count, 'place' | 'endMs' | 'session'>,
  keepsEarlier = false,
): void {
  const { dot, incarnation } = draft.writeStamp;
  const ownCount = liveCounts(draft.changesAt(path)).find(
    (count) => count.dot.store === dot.store && !isLegacyChange(count),
  );
  // A write that overwrites a count records the replaced total by its sequence number. So two totals of one count
  // must never share a sequence number.
  invariant(
    !ownCount || ownCount.dot.sequence < dot.sequence,
    'rule 4 of merging: a store replaces its count only by one with a later dot',
  );
  if (ownCount) draft.drop([ownCount]);
  draft.add({
    kind: 'count',
    path,
    dot,
    timeMs: draft.timeMs,
    incarnation,
    start: ownCount?.start ?? dot.sequence,
    total: (ownCount?.total ?? 0n) + increment,
    earlier:
      ownCount && (keepsEarlier || ownCount.earlier.length > 0)
        ? [...ownCount.earlier, { sequence: ownCount.dot.sequence, total: ownCount.total }].slice(-EARLIER_TOTALS_MAX)
        : [],
    place: properties.place,
    endMs: properties.endMs,
    session: ownCount ? join(ownCount.session, properties.session) : properties.session,
  });
}
