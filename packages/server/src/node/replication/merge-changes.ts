import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import type { MarkIfKnownChosen } from '@meridian/core/consensus/paxos/merge-register';
import type { ReplicationBatch } from '@meridian/core/protocol/messages';
import type { Decompress } from '@meridian/core/record/values/compressed-value';
import {
  isContiguous,
  positionAfter,
  START_POSITION,
  type StreamPosition,
} from '@meridian/core/replication/change-stream';
import type { UpdateDecision, UpdateView } from '../../ports/store.ts';
import type { DeferredClaims } from '../store/freshness/deferred-claims.ts';
import { type MergeView, type MissingRecordRules, mergeRows, type RowToMerge } from '../store/rows/merge-rows.ts';

// Computes the commit in which `receiver.ts` merges batches of a replication stream. It does no I/O.
// The *origin* is the store that sends a replication stream. This store keeps a *position* for each origin: `cursor` is
// how far it has read the origin's changes, `applied` is its claim, and `isFilled` says that its bootstrap from that
// origin is done. A batch covers the origin's sequences above `from` and up to `upTo`. It `isWhole` if it reaches the
// origin's latest write.

/** The state of the replication stream that delivered the batches. */
interface Stream {
  /** The sequence of the origin up to which this node has merged this stream. */
  readonly mergedTo: Sequence;
  /** Whether the stream carries all records that the origin holds, and not only the origin's own writes. */
  readonly isBootstrap: boolean;
}

/** What the merge needs to know about this store, and about the stream. */
interface Receiver {
  readonly origin: StoreId;
  readonly stream: Stream;
  readonly deferredClaims: Pick<DeferredClaims, 'withDeferredClaim'>;
  /** Whether this store has completed its bootstrap. */
  readonly isBootstrapped: boolean;
  /** Whether this store's bootstrap is in its last step, which removes the records that the peers have garbage-collected. */
  readonly isBootstrapEnding: boolean;
  readonly isHeldHere: (key: RecordKey) => boolean;
  /** Whether a layout change is still copying this key to this store. If so, this store's claims do not cover the key. */
  readonly isArriving: (key: RecordKey) => boolean;
  /**
   * The writes that the sending store made under earlier store ids and that this store lacks: each such id with its last sequence. A normal
   * stream does not carry those writes. Only a stream of all records does.
   */
  readonly missingOfFormerIds: () => readonly (readonly [StoreId, Sequence])[];
  /** Helps to decide whether a record that this store lacks is new to it, or was deleted and garbage-collected. */
  readonly missingRecords: MissingRecordRules;
  readonly wallMs: number;
  /** Marks a register's accepted value as chosen, if this node knows that only in memory so far. */
  readonly addChosen: MarkIfKnownChosen;
  readonly decompress?: Decompress;
}

export interface MergedBatches {
  /** The new position of the stream. `undefined` if no batch could be merged, because an earlier batch is missing. */
  readonly position: StreamPosition | undefined;
  readonly mergedTo: Sequence;
  readonly rows: number;
  readonly newConflicts: number;
  /** Set if a record shows a write of this store that its disk no longer has, as after a rollback. */
  readonly missingOwnSequence: Sequence | undefined;
}

/**
 * Decides how to merge batches of a replication stream: which records to write, and where the stream's position moves. The caller commits
 * both in one transaction. Batches that follow a gap are skipped. `view` must hold the local record for each row of the batches, in the
 * same order.
 */
export function mergeChanges(
  view: UpdateView,
  batches: readonly ReplicationBatch[],
  receiver: Receiver,
): UpdateDecision<MergedBatches> {
  const { origin, stream, wallMs, addChosen, isBootstrapEnding } = receiver;
  let { mergedTo } = stream;
  const storedPosition = view.position(origin) ?? START_POSITION;
  // The position may have advanced in memory only, through batches without rows.
  let position = receiver.deferredClaims.withDeferredClaim(origin, storedPosition) ?? storedPosition;
  const positionBefore = position;
  // Whether this store still needs all of the origin's records. `stream.isBootstrap` says whether the stream has them.
  const isBootstrap = !positionBefore.isFilled && !receiver.isBootstrapped;
  const rowsToMerge: RowToMerge[] = [];
  const viewIndexes: number[] = [];
  let firstViewIndex = 0;
  for (const [, _origin, _follower, from, upTo, isWhole, rows] of batches) {
    const batch = { from, upTo, isWhole };
    // A bootstrapping store needs all of the origin's records. Stop if this stream carries only the origin's own writes, because it was
    // requested before the bootstrap began.
    if (isBootstrap && !stream.isBootstrap) break;
    // Never merge across a gap. A batch must connect both to this stream's last batch and to the cursor on disk, because either check alone
    // can miss a gap. The cursor may be ahead of this stream, moved by an earlier stream or by another node that shares the store. It may
    // also be behind, if it was reset or a shared database lost its last commits.
    if (from <= mergedTo && isContiguous(position, batch)) {
      mergedTo = Math.max(mergedTo, upTo) as Sequence;
      position = positionAfter(position, batch);
      rows.forEach(([key, bytes], index) => {
        if (!receiver.isHeldHere(key)) return;
        rowsToMerge.push({ key, bytes });
        viewIndexes.push(firstViewIndex + index);
      });
    }
    firstViewIndex += rows.length;
  }
  if (position === positionBefore)
    return {
      writes: [],
      result: { position: undefined, mergedTo, rows: 0, newConflicts: 0, missingOwnSequence: undefined },
    };
  invariant(
    position.cursor >= positionBefore.cursor && position.applied >= positionBefore.applied,
    'a stream never moves backwards',
  );
  const viewOfMergedRows = viewOfRows(view, viewIndexes);
  // A merge normally skips a Paxos register that may be older than a tombstone which this store has removed. That
  // threshold is the *removal floor*. While a bootstrap is copying, the merge keeps such registers too.
  const ignoresRemovalFloor = isBootstrap && !isBootstrapEnding;
  const rules = {
    wallMs,
    isBootstrap,
    ignoresRemovalFloor,
    addChosen,
    isArriving: receiver.isArriving,
    missingRecords: receiver.missingRecords,
    decompress: receiver.decompress,
  };
  const { writes, result } = mergeRows(viewOfMergedRows, rowsToMerge, rules);
  return {
    writes,
    ...(isSamePosition(position, storedPosition)
      ? {}
      : { positions: positionsAfter(receiver, positionBefore, position) }),
    result: {
      position,
      mergedTo,
      rows: rowsToMerge.length,
      newConflicts: result.newConflicts,
      missingOwnSequence: result.missingOwnSequence,
    },
  };
}

/**
 * The positions to commit. When a stream of all records has just been read to its end, this store also has the writes
 * that the origin made under its former ids, so the positions of those ids advance too.
 */
function positionsAfter(
  { origin, stream, missingOfFormerIds }: Receiver,
  positionBefore: StreamPosition,
  after: StreamPosition,
): Map<StoreId, StreamPosition> {
  const positions = new Map([[origin, after]]);
  if (positionBefore.isFilled || !after.isFilled || !stream.isBootstrap) return positions;
  for (const [id, sequence] of missingOfFormerIds()) {
    positions.set(id, { cursor: sequence, applied: sequence, isFilled: true });
  }
  return positions;
}

/** The same view, restricted to the records at these indexes. */
function viewOfRows(view: UpdateView, viewIndexes: readonly number[]): MergeView {
  return {
    store: view.store,
    nextSequence: view.nextSequence,
    record: (at) => view.record(viewIndexes[at] as number),
    position: (origin) => view.position(origin),
    metadataEntry: (name) => view.metadataEntry(name),
  };
}

function isSamePosition(left: StreamPosition, right: StreamPosition): boolean {
  return left.cursor === right.cursor && left.applied === right.applied && left.isFilled === right.isFilled;
}
