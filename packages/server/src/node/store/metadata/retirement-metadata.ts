// When a store is retired (declared lost), its last writes may have reached only some of the surviving stores. So the
// survivors compare their data by anti-entropy. This metadata entry records which comparisons this store has made
// since.
// `repair/retirement-comparisons.ts` writes the entry.

import type { StoreId, StoreName } from '@meridian/core/base/ids';

/**
 * An example value is `us-1.k3x9 2 eu-1:5 ap-1:5`: under this id, the store has been compared with all others since
 * the retirement in layout version 2, and with eu-1 and ap-1 since the retirement in version 5. The id is included
 * because a store with a new id may have lost the data from those comparisons.
 */
export const RETIREMENT_ENTRY = 'compared-since-retirement';

/** The layout versions of the latest retirements after which comparisons have run. */
export interface RetirementComparisons {
  readonly withAll: number;
  readonly withStore: ReadonlyMap<StoreName, number>;
}

export function parseRetirementComparisons(metadataEntry: string | undefined, id: StoreId): RetirementComparisons {
  const [owner, withAll, ...entries] = (metadataEntry ?? '').split(' ');
  if (owner !== id) return { withAll: 0, withStore: new Map() };
  const pairs = entries.map((entry) => entry.split(':'));
  return {
    withAll: Number(withAll),
    withStore: new Map(pairs.map(([store, version]) => [store as StoreName, Number(version)])),
  };
}

export function isComparedSinceRetirement(
  { withAll, withStore }: RetirementComparisons,
  store: StoreName,
  version: number,
): boolean {
  return Math.max(withAll, withStore.get(store) ?? 0) >= version;
}

/**
 * Adds a comparison with `store` that started after the retirement in `version`. Once all `survivors`
 * are compared, their entries collapse into one number. That number also covers stores that join later,
 * because they get the retired store's writes only from the survivors.
 */
export function entryWithComparison(
  metadataEntry: string | undefined,
  id: StoreId,
  [store, version]: readonly [StoreName, number],
  survivors: readonly StoreName[],
): string {
  const previousState = parseRetirementComparisons(metadataEntry, id);
  const withStore = new Map(previousState.withStore).set(
    store,
    Math.max(version, previousState.withStore.get(store) ?? 0),
  );
  const withAll = Math.max(
    previousState.withAll,
    Math.min(version, ...survivors.map((name) => withStore.get(name) ?? 0)),
  );
  const entriesAboveAll = [...withStore].filter(([, since]) => since > withAll);
  return [id, withAll, ...entriesAboveAll.map((entry) => entry.join(':'))].join(' ');
}
