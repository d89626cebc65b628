// Tracks how much data the stores have copied in the current layout change, for progress reports.
// `running` describes that change: `since` is its id, `before` is the old layout, and `planned` is the amount of data
// that it is expected to move. Its phase is `stable` once it is over.

import type { StoreName } from '@meridian/core/base/ids';
import { type DataSize, sumSizes, ZERO_SIZE } from '@meridian/core/cluster/placement/plan/placement-groups';
import type { Store } from '../../../ports/store.ts';
import type { NodeContext } from '../../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'peers' | 'self' | 'store' | 'storeChunks'>;

/**
 * The name of the metadata entry that holds the store's progress in a layout change. The value has the id of
 * the change, and the numbers of keys and bytes copied.
 */
const COPIED_METADATA_NAME = 'layout-copied';

export function recordCopied(store: Store, since: number, { keys, bytes }: DataSize): Promise<void> {
  return store.setMetadataEntry(COPIED_METADATA_NAME, `${since} ${keys} ${bytes}`);
}

/**
 * An estimate of the keys and bytes that a newly added store has received so far. `since` identifies the layout
 * change that added the store. The estimate changes constantly, so it is kept in memory only.
 */
const liveEstimates = new WeakMap<Store, DataSize & { readonly since: number }>();

/** The progress that this store has recorded on disk for the current layout change. */
function progressOnDisk({ store, catalog }: Dependencies): DataSize {
  const running = catalog.layout.latest?.running;
  if (!running || running.phase === 'stable') return ZERO_SIZE;
  const [since, keys = 0, bytes = 0] = store.metadataEntry(COPIED_METADATA_NAME)?.split(' ').map(Number) ?? [];
  return since === running.since ? { keys, bytes } : ZERO_SIZE;
}

/** The keys and bytes that this store has received in the current layout change, not counting what it held before. */
export function copiedHere(context: Dependencies): DataSize {
  const running = context.catalog.layout.latest?.running;
  const recorded = progressOnDisk(context);
  const estimate = liveEstimates.get(context.store);
  return estimate && estimate.since === running?.since && running.phase !== 'stable' && estimate.keys > recorded.keys
    ? { keys: estimate.keys, bytes: estimate.bytes }
    : recorded;
}

/**
 * Records the progress of a new store: how much data it has received since the current layout change
 * added it. Does nothing on other stores. The value on disk is only ever raised, because the sizes in `storeChunks`
 * (keys and bytes per namespace) are discarded and counted again in each phase. Called once per ping interval.
 */
export async function recordBootstrapProgress(context: Dependencies): Promise<void> {
  const { store, catalog, storeChunks, self } = context;
  const running = catalog.layout.latest?.running;
  if (!running || running.phase === 'stable' || running.isCancelled) return;
  if (running.before.some(({ stores }) => stores.some(({ name }) => name === self.store))) return;
  const storedSize = catalog
    .retainedNamespaces()
    .reduce((sum, { id }) => sumSizes(sum, storeChunks.usage(id)), ZERO_SIZE);
  if (storedSize.keys > progressOnDisk(context).keys) await recordCopied(store, running.since, storedSize);
  // The sizes per namespace come from a background scan, which lags far behind the incoming data. So also estimate the progress from the
  // store's total number of records.
  const { records } = await store.metrics();
  // Leave out the row that holds the layout itself.
  const keys = records - catalog.layout.storedRowCount;
  const { planned = ZERO_SIZE, since } = running;
  // The bytes are estimated from the average record size in the plan of the change.
  const bytes = planned.keys > 0 ? Math.round((planned.bytes / planned.keys) * keys) : 0;
  liveEstimates.set(store, { since, keys, bytes });
}

/** The keys and bytes that all stores together have received in the current change, according to their latest pings. */
export function copiedByAll(context: Dependencies): DataSize {
  const byStore = new Map<StoreName, DataSize>([[context.self.store, copiedHere(context)]]);
  for (const { storeName, copied } of context.peers.all())
    if (copied.keys > (byStore.get(storeName)?.keys ?? 0)) byStore.set(storeName, copied);
  return [...byStore.values()].reduce(sumSizes, ZERO_SIZE);
}

/** An estimate of the keys that all stores together have yet to receive in the current change. */
export function countKeysLeftToCopy(context: Dependencies): number {
  const { phase, planned = ZERO_SIZE } = context.catalog.layout.latest?.running ?? {};
  return phase === 'announced' || phase === 'copying' ? Math.max(0, planned.keys - copiedByAll(context).keys) : 0;
}
