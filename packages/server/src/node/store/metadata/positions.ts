import type { StoreId } from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type { Store, UpdateView } from '../../../ports/store.ts';

/**
 * Stores the replication positions that `change` returns, in a transaction that writes no records. They are durable when the promise
 * resolves.
 */
export function changePositions(
  store: Store,
  change: (view: UpdateView) => readonly (readonly [StoreId, StreamPosition])[],
): Promise<void> {
  return store.update([], (view) => ({ writes: [], positions: new Map(change(view)), result: undefined }));
}
