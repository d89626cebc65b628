import type { Store } from '../../ports/store.ts';
import type { LayoutProgress } from '../cluster/peer.ts';

/** What a store notes on its own disk about the running layout. All nodes of a shared store read the same. */

/** The epoch that the store has reached. What was written with an earlier one came before this note. */
const EPOCH_NOTE = 'layout-epoch';
/** The last epoch in which the store has done all that it had to do. */
const DONE_NOTE = 'layout-done';

export function notedEpoch(store: Pick<Store, 'note'>): number {
  return Number(store.note(EPOCH_NOTE) ?? 0);
}

/** `known`: the epoch that this node follows. Another node of a shared store may have taken the store further. */
export function layoutProgress(store: Pick<Store, 'note'>, known: number): LayoutProgress {
  const epoch = notedEpoch(store);
  return { epoch: Math.min(epoch, known), isDone: epoch === known && Number(store.note(DONE_NOTE) ?? 0) === epoch };
}

export function noteEpoch(store: Store, epoch: number): Promise<void> {
  return store.setNote(EPOCH_NOTE, String(epoch));
}

export function noteDone(store: Store, epoch: number): Promise<void> {
  return store.setNote(DONE_NOTE, String(epoch));
}
