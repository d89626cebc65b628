import type { Sequence, StoreId } from '../base/ids.ts';
import { decodeSequence } from '../record/codec/record-codec.ts';

/**
 * The three rules of a change stream (docs/internals/replication.md). One store, the *origin*, sends
 * its changes to another, the *follower*, by reading its index of keys in the order of their last
 * writes. A key's row moves to the end of that index with each write.
 * Without any one of the rules, acknowledged writes are lost, replicas diverge permanently, or deleted values are
 * resurrected: `change-stream.property.test.ts` disables each rule to demonstrate this.
 */

/** How far a store has merged the changes of one origin. Stored in the same transaction as the records. */
export interface StreamPosition {
  /** The sequence up to which the origin's index was read. The next stream resumes here. */
  readonly cursor: Sequence;
  /**
   * The claim (replication watermark): every write of the origin up to this sequence was merged here, for the keys that this store holds.
   */
  readonly applied: Sequence;
  /**
   * Whether the bootstrap from this origin is complete: all its records were merged once, including those that other stores wrote.
   * Positions are stored as JSON, so this name must stay.
   */
  readonly isFilled: boolean;
}

export const START_POSITION: StreamPosition = { cursor: 0 as Sequence, applied: 0 as Sequence, isFilled: false };

/** The range of the origin's index that one batch covers: the sequences above `from`, up to `upTo`. */
export interface StreamBatch {
  readonly from: Sequence;
  readonly upTo: Sequence;
  /**
   * Whether the origin reached the end of its index of changes with this batch, in one consistent read. Only then is it certain that the
   * follower has been sent every write up to `upTo`.
   */
  readonly isWhole: boolean;
}

/**
 * Whether `origin` must send a record to a follower (rule 1 of a change stream). It must if the record has a write of
 * the origin above the follower's claim, `applied`. Comparing with the cursor instead would skip writes. Say that the
 * origin wrote a key at sequence 5, and merging another store's write moved the row to 20. The follower's cursor can
 * pass 5 without the row having been sent.
 *
 * A bootstrapping follower gets every record, because the writes of stores whose disks are gone reach it in no other
 * way.
 */
export function mustSend(origin: StoreId, record: Uint8Array, applied: Sequence, isBootstrap: boolean): boolean {
  return isBootstrap || decodeSequence(record, origin) > applied;
}

/**
 * Whether a batch may be merged (rule 3 of a change stream). It must start at or below the follower's cursor. So
 * duplicates and old batches are accepted, but a batch that follows a missing batch is not.
 */
export function isContiguous(position: StreamPosition, batch: StreamBatch): boolean {
  return position.cursor >= batch.from;
}

/**
 * Advances the follower's position after it has merged a batch (rule 2 of a change stream). The cursor advances with every batch. The
 * claim, `applied`, advances only if the batch reached the end of the sender's index. Until then an early write may still be missing,
 * because a key that is written again moves to the end of the index.
 */
export function positionAfter(position: StreamPosition, batch: StreamBatch): StreamPosition {
  return {
    cursor: Math.max(position.cursor, batch.upTo) as Sequence,
    applied: batch.isWhole ? (Math.max(position.applied, batch.upTo) as Sequence) : position.applied,
    isFilled: position.isFilled || batch.isWhole,
  };
}
