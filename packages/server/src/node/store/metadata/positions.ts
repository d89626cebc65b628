import type { StoreId } from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type { Store, UpdateView } from '../../../ports/store.ts';

/**
 * Stores the replication positions (how far this store has read each other store's stream) that `computePositions`
 * returns, in a transaction that writes no records. They are durable when the promise resolves.
 */
export function updateStreamPositions(
  store: Store,
  computePositions: (view: UpdateView) => readonly (readonly [StoreId, StreamPosition])[],
): Promise<void> {
  return store.update([], (view) => ({ writes: [], positions: new Map(computePositions(view)), result: undefined }));
}
