// The durable list of the stores with which this store still needs an anti-entropy comparison.
// `repair/pending-comparisons.ts` processes the list.

import type { StoreName } from '@meridian/core/base/ids';
import type { Store } from '../../../ports/store.ts';

/**
 * The metadata key that lists the peers with which an anti-entropy comparison is pending, so that the
 * list survives a restart. Earlier releases listed regions instead.
 * The value also has a counter, such as `#3`, that increases whenever comparisons are scheduled. If it increases during a
 * comparison, that peer stays listed, because the comparison may have started too early for the new request.
 */
export const PENDING_COMPARISONS_ENTRY = 'comparisons-owed';

/**
 * Schedules anti-entropy comparisons of `store` with each of `others`. Each runs once that store can be reached. The schedule is durable
 * when this resolves.
 */
export function scheduleComparisons(store: Store, others: readonly StoreName[]): Promise<void> {
  return updatePendingComparisons(store, ({ pending, scheduleCount }) =>
    encodePendingComparisons(new Set([...pending, ...others]), scheduleCount + 1),
  );
}

/** Updates the stored list of pending comparisons by compare-and-set, with retries. `change` returns `undefined` to leave it as it is. */
export async function updatePendingComparisons(
  store: Store,
  change: (stored: Pending) => string | undefined,
): Promise<void> {
  for (;;) {
    const oldEntry = store.metadataEntry(PENDING_COMPARISONS_ENTRY);
    const newEntry = change(parsePendingComparisons(oldEntry));
    if (newEntry === undefined || (await store.replaceMetadataEntry(PENDING_COMPARISONS_ENTRY, oldEntry, newEntry)))
      return;
    // The compare-and-set failed because another node that shares this store has changed the list. Read the list again.
    await store.shared?.refresh();
  }
}

interface Pending {
  readonly pending: ReadonlySet<string>;
  /** The counter that increases whenever comparisons are scheduled. */
  readonly scheduleCount: number;
}

export function parsePendingComparisons(entry: string | undefined): Pending {
  const words = (entry ?? '').split(' ').filter((word) => word !== '');
  const counterWord = words.find((word) => word.startsWith('#'));
  return {
    pending: new Set(words.filter((word) => word !== counterWord)),
    scheduleCount: Number(counterWord?.slice(1) ?? 0),
  };
}

export function encodePendingComparisons(pending: ReadonlySet<string>, added: number): string {
  return [`#${added}`, ...pending].join(' ');
}
