import type { Store } from '../../../ports/store.ts';
import type { LayoutProgress } from '../../cluster/peer.ts';

/**
 * The metadata entries in which a store persists its progress through a layout change. All nodes of a shared store read the same entries.
 */

/**
 * The name of the metadata entry with the phase (epoch) of a layout change that the store has reached.
 * Every write of an earlier phase was committed before this entry.
 */
const EPOCH_ENTRY = 'layout-epoch';
/** The name of the metadata entry with the last layout epoch (phase of a layout change) whose work this store has completed. */
const DONE_ENTRY = 'layout-done';
/** The name of the metadata entry behind `OldCopies.isClean`. Every bootstrap clears it. */
export const CLEAN_ENTRY = 'clean';

export function readLayoutEpoch(store: Pick<Store, 'metadataEntry'>): number {
  return Number(store.metadataEntry(EPOCH_ENTRY) ?? 0);
}

/**
 * Reports this store's progress in a layout change, capped at `nodeEpoch`, the phase that this node follows. A
 * shared store may be further ahead, because another of its nodes may have advanced it.
 */
export function layoutProgress(store: Pick<Store, 'metadataEntry'>, nodeEpoch: number): LayoutProgress {
  const epoch = readLayoutEpoch(store);
  return {
    epoch: Math.min(epoch, nodeEpoch),
    isDone: epoch === nodeEpoch && Number(store.metadataEntry(DONE_ENTRY) ?? 0) === epoch,
  };
}

export function recordEpoch(store: Store, epoch: number): Promise<void> {
  return store.setMetadataEntry(EPOCH_ENTRY, String(epoch));
}

export function recordEpochDone(store: Store, epoch: number): Promise<void> {
  return store.setMetadataEntry(DONE_ENTRY, String(epoch));
}
