// Up to release 0.11.0, restarting all nodes with an edited cluster file changed the layout *offline*. A store in the
// middle of such a change may have the only copies of keys that the agreed layout places elsewhere, or the reverse.

import { type Store, StoreOpenError } from '../../ports/store.ts';
import type { CurrentPlacement } from '../cluster/current-placement.ts';
import type { NodeContext } from '../store/context.ts';
import { readLastLayout } from '../store/metadata/last-layout-entry.ts';

type Dependencies = Pick<NodeContext, 'bootstrap' | 'catalog' | 'self' | 'store'>;

/** Release 0.11.0 sets this metadata entry before it copies rows for an offline change, and clears it afterwards. */
const CHANGE_ENTRY = 'checked-for-change';

/**
 * Call this once the placement has the stored layout, and before anything is written to the store.
 * @throws StoreOpenError
 */
export function rejectUnfinishedOfflineChange(context: Dependencies, placement: CurrentPlacement): void {
  if (!isInOfflineChange(context, placement)) return;
  throw new StoreOpenError(
    'UNKNOWN_FORMAT',
    'the store is in the middle of an offline layout change, which this release cannot finish. Its data is unchanged. Start all nodes on release 0.11.0, with the cluster file of that change or the one before it, and upgrade once "meridian status --check" passes',
  );
}

function isInOfflineChange({ bootstrap, catalog, self, store }: Dependencies, placement: CurrentPlacement): boolean {
  // A store outside the layout serves nothing, and is bootstrapped again if it is ever added.
  const isMember = placement.regionOfStore(self.store) !== undefined;
  if (catalog.layout.epoch > 0 || bootstrap.isBootstrapped() || !isMember) return false;
  if (store.metadataEntry(CHANGE_ENTRY)) return true;
  // This release has run on the store, so any bootstrap is its own.
  if (readLastLayout(store)) return false;
  return bootstrap.isOutdated || (!bootstrap.isNeverBootstrapped && placement.isFileDifferent);
}

/** Clears the entry of a change that is over, so that a later bootstrap is not taken for that change. */
export async function forgetOfflineChange(store: Store): Promise<void> {
  if (store.metadataEntry(CHANGE_ENTRY)) await store.setMetadataEntry(CHANGE_ENTRY, '');
}
