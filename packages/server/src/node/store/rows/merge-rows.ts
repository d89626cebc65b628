// Merges rows received from other stores into this store's rows, for replication, repair and bootstrap.
//
// A late message must not resurrect a value that was replaced or deleted, so the merge uses this store's claims. Say
// that write 7 of store A arrives, and this store claims to have merged A's writes up to 10. If the local record lacks
// write 7, something has superseded it, and the merge drops it.
//
// That reasoning fails if this store has lost the row, or has not received it yet. Dropping write 7 would then store a
// record that has seen the write and has no value, which would delete the value on the other replicas too.
// `MissingRecordRules` and `isArriving` identify the cases in which the claims cannot be trusted.

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { type MarkIfKnownChosen, mergeRegister } from '@meridian/core/consensus/paxos/merge-register';
import {
  descends,
  EMPTY_VECTOR,
  type VectorLookup,
  type VersionVector,
} from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord, isDeadAt } from '@meridian/core/record/codec/record-codec';
import type { VersionedRecord } from '@meridian/core/record/entries/record';
import { mergeRecords } from '@meridian/core/record/merge/merge';
import type { Decompress } from '@meridian/core/record/values/compressed-value';
import { KeyParts } from '@meridian/core/record/view/key-parts';
import { isNewConflict } from '@meridian/core/record/view/new-conflict';
import { isReadable } from '@meridian/core/replication/stored-record';
import type { RecordWrite, UpdateView } from '../../../ports/store.ts';
import { readFloorForKey } from '../metadata/register-floors.ts';

export interface RowToMerge {
  readonly key: RecordKey;
  readonly bytes: Uint8Array;
}

export interface MergeResult {
  /**
   * The keys whose record the merge changed. `isConflict` is true if the record now has several live
   * values, or conflicting changes to a field.
   */
  readonly changed: readonly { readonly key: RecordKey; readonly isConflict: boolean }[];
  /** How many conflicts this merge created that were in neither record before. */
  readonly newConflicts: number;
  /**
   * Set if an incoming record names a write of this store beyond its current sequence: the highest such write.
   * The store has then lost writes that it once sent, and must take a new id.
   */
  readonly missingOwnSequence: Sequence | undefined;
}

export type MergeView = Omit<UpdateView, 'claims'>;

interface MergedRow {
  readonly key: RecordKey;
  readonly bytes: Uint8Array;
  /** `undefined` for a register. */
  readonly record: VersionedRecord | undefined;
  readonly isConflict: boolean;
}

/** Tells whether a key without a local record may have been deleted and garbage-collected here, or is missing. */
export interface MissingRecordRules {
  /**
   * Whether a bootstrap is running and has not reached its last step. Every key is then merged without claims: a peer
   * that was read to its end may have handed some of its writes over to another store. The last step removes the keys
   * that turn out to be deleted.
   */
  isBootstrapCopying(): boolean;
  /** A version vector that covers all writes of the key that this store may have garbage-collected. */
  removedWrites(view: MergeView, key: RecordKey): VersionVector | undefined;
}

/** How rows are merged. No rule has a default, because a wrong value loses data or resurrects deleted data. */
export interface MergeRules {
  readonly wallMs: number;
  /**
   * Applies only to registers. While this store is being bootstrapped, it accepts incoming registers regardless of its
   * own Paxos promises. Otherwise it rejects proposals below the ballot that it has promised.
   */
  readonly isBootstrap: boolean;
  /**
   * Turns off a check that keeps deleted registers from being resurrected. Normally an incoming register is skipped
   * if it may be older than a tombstone that this store has removed. Set this only if the rows are known to be
   * newer, for example because they were read after this store's bootstrap started.
   */
  readonly ignoresRemovalFloor: boolean;
  /** Marks a register's accepted value as chosen, if this node knows that in memory but the row does not say so yet. */
  readonly addChosen: MarkIfKnownChosen;
  /** Whether a layout change may have left this store without writes of the key. It is then merged without claims. */
  readonly isArriving: (key: RecordKey) => boolean;
  readonly missingRecords: MissingRecordRules;
  /** Needed only by a caller that counts `newConflicts`. */
  readonly decompress?: Decompress | undefined;
}

/**
 * Decides what to write when records of other stores arrive, by replication, repair or any other way. `view` has the local records in the
 * order of `rows`. A key may occur more than once.
 */
export function mergeRows(
  view: MergeView,
  rows: readonly RowToMerge[],
  { wallMs, isBootstrap, ignoresRemovalFloor, addChosen, isArriving, missingRecords, decompress }: MergeRules,
): { readonly writes: readonly RecordWrite[]; readonly result: MergeResult } {
  const mergedByKey = new Map<RecordKey, MergedRow>();
  let missingOwnSequence: Sequence | undefined;
  let newConflicts = 0;
  // `applied` is this store's claims. They are looked up one by one, because `view.claims` would copy all of them.
  const applied: VectorLookup = {
    get: (id) => (id === view.store ? ((view.nextSequence - 1) as Sequence) : view.position(id)?.applied),
  };
  const isCopying = missingRecords.isBootstrapCopying();
  // The writes of a key that this store has both merged and possibly garbage-collected since.
  const removedOf = (key: RecordKey): VectorLookup => {
    const removed = missingRecords.removedWrites(view, key);
    return { get: (id) => Math.min(applied.get(id) ?? 0, removed?.get(id) ?? 0) as Sequence };
  };
  const merge = (row: RowToMerge, at: number): void => {
    if (isRegisterBytes(row.bytes)) {
      const storedBytes = mergedByKey.get(row.key)?.bytes ?? view.record(at);
      const floor = readFloorForKey(view, row.key);
      const bytes = mergeRegister(row.key, storedBytes, row.bytes, isBootstrap, addChosen, floor, ignoresRemovalFloor);
      if (bytes) mergedByKey.set(row.key, { key: row.key, bytes, record: undefined, isConflict: false });
      return;
    }
    const incoming = decodeRecord(row.bytes);
    const ownSequence = incoming.vector.get(view.store);
    if (ownSequence !== undefined && ownSequence >= view.nextSequence)
      missingOwnSequence = Math.max(missingOwnSequence ?? 0, ownSequence) as Sequence;
    const storedBytes = view.record(at);
    const local = mergedByKey.get(row.key)?.record ?? (storedBytes && decodeRecord(storedBytes));
    const claims = isArriving(row.key) || isCopying ? EMPTY_VECTOR : applied;
    let outcome = mergeRecords(local, incoming, claims);
    if (!outcome.changed) return;
    if (!local && !outcome.equalsIncoming && claims === applied) {
      // The claims dropped writes of a key without a local record, but the row may be lost rather than deleted. So
      // merge again, and drop only the writes that this store may really have garbage-collected.
      // A deleted or expired record with partial updates (`changes`) is kept whole. Say that a counter has expired
      // through a write that set its TTL. A new disk's claims may cover that write but not the increments, and storing
      // only the increments would resurrect the key.
      const isDeadWithUpdates = incoming.changes && isDeadAt(incoming, wallMs);
      outcome = mergeRecords(undefined, incoming, isDeadWithUpdates ? EMPTY_VECTOR : removedOf(row.key));
    }
    const { record } = outcome;
    invariant(!local || descends(record.vector, local.vector), 'a merge never forgets what a record has seen');
    if (
      local &&
      decompress &&
      !outcome.equalsIncoming &&
      (outcome.hasFieldConflicts || isNewConflict(record, [local, incoming], wallMs, decompress))
    )
      newConflicts += 1;
    const bytes = outcome.equalsIncoming ? row.bytes : encodeRecord(record);
    const isConflict = outcome.hasFieldConflicts || hasSeveralValues(record, wallMs);
    mergedByKey.set(row.key, { key: row.key, bytes, record, isConflict });
  };
  rows.forEach((row, at) => {
    try {
      merge(row, at);
    } catch (error) {
      // Skip the incoming row if the local record is corrupt. The row is not lost: `repair/corrupt-records.ts` will
      // replace the local record with the copies of all other replicas, which include this row.
      const storedBytes = view.record(at);
      if (storedBytes === undefined || isReadable(storedBytes)) throw error;
    }
  });
  const merged = [...mergedByKey.values()];
  const result: MergeResult = {
    changed: merged.map(({ key, isConflict }) => ({ key, isConflict })),
    newConflicts,
    missingOwnSequence,
  };
  return { writes: merged.map(({ key, bytes }) => ({ key, record: bytes })), result };
}

function hasSeveralValues(record: VersionedRecord, wallMs: number): boolean {
  if (record.siblings.length < 2) return false;
  const parts = new KeyParts(record);
  // `false` turns off last writer wins, so that all siblings with a value are returned, not just the latest.
  return parts.values(false).filter((value) => parts.valueExpiryMs(value) > wallMs).length > 1;
}
