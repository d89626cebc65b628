import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import type { MarkIfKnownChosen } from '@meridian/core/consensus/paxos/merge-register';
import type { Message } from '@meridian/core/protocol/messages';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { Decompress } from '@meridian/core/record/values/compressed-value';
import {
  isContiguous,
  positionAfter,
  START_POSITION,
  type StreamPosition,
} from '@meridian/core/replication/change-stream';
import type { UpdateDecision, UpdateView } from '../../ports/store.ts';
import { entriesForSourceClaims } from '../store/bootstrap/source-claims.ts';
import type { DeferredClaims } from '../store/freshness/deferred-claims.ts';
import { type MergeView, type MissingRecordRules, mergeRows, type RowToMerge } from '../store/rows/merge-rows.ts';

// Computes the commit in which `receiver.ts` merges batches of a replication stream. It does no I/O.
//
// Another store, the *origin*, sends its rows in write order. A normal stream carries the rows that the origin has
// written itself. A *bootstrap stream* carries all of its rows, for a store that has yet to copy its data. A batch
// covers the origin's sequences above `from` and up to `upTo`, and `isWhole` if it reaches the origin's latest write.
//
// This store keeps a *position* for each origin:
// - `cursor` is the sequence up to which it has read the origin's rows.
// - `applied` is its claim, which advances only with a whole batch (`replication/change-stream.ts` explains why).
// - `isFilled` says that it has read the origin to the end once, so that its bootstrap from this origin is done.

/** The state of the replication stream that delivered the batches. */
interface Stream {
  /** The sequence of the origin up to which this node has merged this stream. */
  readonly mergedTo: Sequence;
  /** Whether this is a bootstrap stream. */
  readonly isBootstrap: boolean;
}

/** What the merge needs to know about this store, and about the stream. */
interface Receiver {
  readonly origin: StoreId;
  /** The origin's claims from before its records were read. */
  readonly originClaims: VersionVector;
  readonly stream: Stream;
  /** Batches without rows advance a position in memory only, which saves a disk sync. This holds those advances. */
  readonly deferredClaims: Pick<DeferredClaims, 'withDeferredClaim'>;
  /** Whether this store has completed its bootstrap, from all origins. */
  readonly isBootstrapped: boolean;
  /** Whether the bootstrap is in its last step, which removes the rows that the peers have garbage-collected. */
  readonly isBootstrapEnding: boolean;
  readonly isHeldHere: (key: RecordKey) => boolean;
  /** Whether a layout change is still copying the key to this store. If so, this store's claims do not cover it. */
  readonly isArriving: (key: RecordKey) => boolean;
  /**
   * The origin's former store ids of which this store lacks writes, each with its last sequence. Only a bootstrap
   * stream carries those writes.
   */
  readonly missingOfFormerIds: () => readonly (readonly [StoreId, Sequence])[];
  /** Helps to decide whether a record that this store lacks is new to it, or was deleted and garbage-collected. */
  readonly missingRecords: MissingRecordRules;
  readonly wallMs: number;
  /** A node can know in memory that a register's value is chosen before the row says so. This marks such a value. */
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
 * Decides which rows to write, and where the origin's position moves. The caller commits both in one transaction.
 * `view` is this store's state in that transaction, and must have the local row for each row of the batches, in order.
 */
export function mergeChanges(
  view: UpdateView,
  batches: readonly Message<'replicationBatch'>[],
  receiver: Receiver,
): UpdateDecision<MergedBatches> {
  const { origin, stream, wallMs, addChosen, isBootstrapEnding } = receiver;
  let { mergedTo } = stream;
  const storedPosition = view.position(origin) ?? START_POSITION;
  let position = receiver.deferredClaims.withDeferredClaim(origin, storedPosition) ?? storedPosition;
  const positionBefore = position;
  // Whether this store still needs a bootstrap stream from this origin.
  const isBootstrap = !positionBefore.isFilled && !receiver.isBootstrapped;
  const rowsToMerge: RowToMerge[] = [];
  const viewIndexes: number[] = [];
  let firstViewIndex = 0;
  for (const batch of batches) {
    const { from, upTo, rows } = batch;
    // A normal stream may be left over from before the bootstrap began. It would move the position past unsent rows.
    if (isBootstrap && !stream.isBootstrap) break;
    // A store that has only now appeared may supply deleted keys, after the bootstrap's last step has looked for them.
    if (isBootstrap && isBootstrapEnding) break;
    // Skip a batch that follows a gap. It must connect both to this stream's last batch and to the cursor, because the
    // two can differ. The cursor is ahead if an earlier stream, or another node that shares the store, has moved it. It
    // is behind if it was reset, or if a shared database has lost its last commits.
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
  // The *removal floor* is the highest Paxos round among the deleted registers that this store has garbage-collected.
  // A merge normally skips an incoming register at or below it, which could resurrect a deleted value. But live keys
  // have low rounds too, and a bootstrap must copy them all. Its last step then removes the deleted ones.
  const rules = {
    wallMs,
    isBootstrap,
    ignoresRemovalFloor: isBootstrap,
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
    ...(isBootstrap &&
      position.isFilled &&
      receiver.originClaims.size > 0 && {
        metadataEntries: entriesForSourceClaims(view, origin, receiver.originClaims),
      }),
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
 * The positions to commit. When a bootstrap stream has just been read to its end, this store also has the writes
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
