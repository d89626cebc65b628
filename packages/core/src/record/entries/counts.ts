// Counter arithmetic. A *count* is one store's share of a counter, and a *mark* records how much of a count
// a write has replaced. For example, store A has added 5, and a client that saw only 3 overwrites the counter. Its put
// records a mark of 3, so 2 survive. A mark names the count's store, and the sequence of the last increment that it
// covers (`upTo`). Each function takes the changes (CRDT entries) of one path: the key itself, or one field.

import type { StoreId } from '../../base/ids.ts';
import type { Amount } from '../values/amount.ts';
import type { Count, CrdtEntry, Mark } from './crdt-entry.ts';

/** The mark that covers the most of a store's increments. */
export function lastMarkOf(store: StoreId, changes: readonly CrdtEntry[]): Mark | undefined {
  let latestMark: Mark | undefined;
  for (const change of changes)
    if (change.kind === 'mark' && change.countStore === store && change.upTo > (latestMark?.upTo ?? 0))
      latestMark = change;
  return latestMark;
}

/** The counts that have increments which no write has replaced, latest first. */
export function liveCounts(changes: readonly CrdtEntry[]): readonly Count[] {
  return changes.filter(
    (change): change is Count =>
      change.kind === 'count' && (lastMarkOf(change.dot.store, changes)?.upTo ?? 0) < change.dot.sequence,
  );
}

/** The sum of the increments in `counts` that no mark among `changes` has replaced. */
export function sumUnreplacedIncrements(counts: readonly Count[], changes: readonly CrdtEntry[]): Amount {
  let sum = 0n;
  for (const { dot, start, total } of counts) {
    const mark = lastMarkOf(dot.store, changes);
    // A mark that ends before this count's first increment (`start`) belongs to an earlier count of the same store.
    sum += mark && mark.upTo >= start ? total - mark.total : total;
  }
  return sum;
}

/**
 * Whether a mark is *finished*: it has no count left to subtract from. Even then, only the store whose count it covers
 * may drop the mark, because only that store knows that it has made no further increments.
 */
export function isMarkFinished(mark: Mark, changes: readonly CrdtEntry[]): boolean {
  return !liveCounts(changes).some(({ dot, start }) => dot.store === mark.countStore && start <= mark.upTo);
}

/** The changes of one path that `store` may drop: the finished marks on its counts, and its fully replaced counts. */
export function findDroppableChanges(store: StoreId, changes: readonly CrdtEntry[]): readonly CrdtEntry[] {
  if (!lastMarkOf(store, changes)) return [];
  const live = liveCounts(changes);
  return changes.filter((change) =>
    change.kind === 'mark'
      ? change.countStore === store && isMarkFinished(change, changes)
      : change.kind === 'count' && change.dot.store === store && !live.includes(change),
  );
}

/** Whether a field's changes alone give it a value. */
export function changesGiveValue(changes: readonly CrdtEntry[]): boolean {
  return changes.some((one) => one.kind === 'field' && one.value !== null) || liveCounts(changes).length > 0;
}
