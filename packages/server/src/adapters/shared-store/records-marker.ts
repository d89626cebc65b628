// Detects a table of records that was emptied, or restored without the store's state. The state would still claim the
// writes that the records lack, so a merge would drop those writes as superseded, and delete them on all replicas.
//
// The database keeps a text, the *marker*, in two places: beside the state, and among the records. One transaction
// writes both, so they are equal in every whole dump, snapshot and standby. See docs/internals/storage.md.

import type { StoreId } from '@meridian/core/base/ids';
import { MISMATCH_METADATA } from '../../ports/store.ts';
import { type CommitChanges, type CommitDraft, copyMapWithEntry } from '../commit-batch.ts';
import type { SharedState } from './shared-database.ts';

/**
 * Without removals, the marker advances once per this many transactions. A row that every transaction updated would
 * slow down reads during a long dump, which keeps the row's old versions from being vacuumed.
 */
export const TRANSACTIONS_PER_MARKER = 64;

/** The two copies of the marker. `null` stands for a missing row. */
export interface Markers {
  readonly inState: string | null;
  readonly inRecords: string | null;
}

/**
 * A marker of another store id proves nothing. Release 0.10.0 wrote no markers, so it may have refilled an emptied
 * table under a new id, and left the old marker behind.
 */
export function doMarkersDiffer(id: StoreId, { inState, inRecords }: Markers): boolean {
  return isMarkerOf(id, inState) && inState !== inRecords;
}

/**
 * The marker that the transaction `after` must write to both places, if any. It advances with each removal, because an
 * older table would bring the removed rows back. None is written during a mismatch, because its row would make an
 * operator's restore into the emptied table fail with a duplicate key.
 */
export function nextMarker(found: Markers, after: SharedState, { removed }: CommitChanges): string | undefined {
  if (after.notes.get(MISMATCH_METADATA) === after.id) return undefined;
  const isDue = removed.length > 0 || after.version % TRANSACTIONS_PER_MARKER === 0;
  const isValid = isMarkerOf(after.id, found.inState) && found.inState === found.inRecords;
  return isDue || !isValid ? `${after.id} ${after.transaction}` : undefined;
}

function isMarkerOf(id: StoreId, marker: string | null): boolean {
  return marker?.startsWith(`${id} `) === true;
}

/** See `SharedStoreAccess.hasMismatch`. */
export function hasMismatch({ id, notes, markersDiffer }: SharedState): boolean {
  return markersDiffer === true || notes.get(MISMATCH_METADATA) === id;
}

/**
 * Records a mismatch in the metadata. The markers alone would not do: a second restore can make them equal again,
 * although the table lacks the writes since that marker.
 */
export function recordMismatch(draft: CommitDraft, highestRowSequence = 0): void {
  // If the state is the older part, its next sequences are already taken.
  draft.sequence = Math.max(draft.sequence, highestRowSequence);
  if (draft.notes.get(MISMATCH_METADATA) !== draft.id)
    draft.notes = copyMapWithEntry(draft.notes, MISMATCH_METADATA, draft.id);
}
