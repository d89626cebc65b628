// The changes to a store's metadata that the store adapters share. Each function modifies the draft of the next commit.
// `draft.notes` holds the metadata entries, and `draft.positions` how far other stores' writes have been merged.

import type { Sequence, StoreId } from '@meridian/core/base/ids';
import { MISMATCH_METADATA } from '../ports/store.ts';
import { type CommitDraft, copyMapWithEntry } from './commit-batch.ts';

/**
 * A change to a store's metadata (id, replication positions, metadata entries). It is queued and committed in order with record updates.
 */
export type Amendment<Result = unknown> = (draft: CommitDraft) => Result;

/**
 * Gives the store a new id, and records a replication position stating that the store has all writes
 * made under the old id (`isFilled` means bootstrapped). Does nothing if the store's id is no longer `formerId`.
 */
export function withRenewedId(formerId: StoreId, id: StoreId): Amendment<void> {
  return (draft) => {
    if (draft.id !== formerId) return;
    const sequence = draft.sequence as Sequence;
    draft.positions = copyMapWithEntry(draft.positions, draft.id, {
      cursor: sequence,
      applied: sequence,
      isFilled: true,
    });
    // A new id alone repairs no row.
    if (draft.notes.get(MISMATCH_METADATA) === formerId)
      draft.notes = copyMapWithEntry(draft.notes, MISMATCH_METADATA, id);
    draft.id = id;
  };
}

/** Forgets how far the store has merged the writes of every other store. */
export function clearPositions(draft: CommitDraft): void {
  if (draft.positions.size > 0) draft.positions = new Map();
}

export function withMetadataEntry(name: string, text: string): Amendment<void> {
  return (draft) => {
    if (draft.notes.get(name) !== text) draft.notes = copyMapWithEntry(draft.notes, name, text);
  };
}

/** Compare-and-set for a metadata entry. The amendment returns whether the entry had the expected text and was replaced. */
export function withMetadataEntryReplaced(
  name: string,
  expected: string | undefined,
  text: string,
): Amendment<boolean> {
  return (draft) => {
    if (draft.notes.get(name) !== expected) return false;
    draft.notes = copyMapWithEntry(draft.notes, name, text);
    return true;
  };
}
