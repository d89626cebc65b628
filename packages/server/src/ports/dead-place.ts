// Positions in a store's index of *dead* rows: rows that are deleted, or that expire at a known time. Garbage
// collection and watches page through that index with `Store.deadRows`.

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import type { DeadRowCursor } from './store.ts';

/** The sort key of `Store.deadRows`: the time from which a row is dead (deleted or expired), then its sequence. */
export interface DeadRowPosition {
  readonly deadFromMs: number;
  readonly sequence: Sequence;
}

/** An entry in the index of dead rows. */
export interface DeadRowEntry extends DeadRowPosition {
  readonly key: RecordKey;
}

/** Encodes a position in that index as a paging cursor for `Store.deadRows`. */
export function encodeDeadRowCursor({ deadFromMs, sequence }: DeadRowPosition): DeadRowCursor {
  return `${deadFromMs}/${sequence}`;
}

/**
 * Parses a paging cursor of `Store.deadRows`.
 * @throws RangeError if the cursor was not made by `encodeDeadRowCursor`
 */
export function parseDeadRowCursor(place: DeadRowCursor): DeadRowPosition {
  const [, deadFromMs, sequence] = /^(\d{1,16})\/(\d{1,16})$/.exec(place) ?? [];
  if (deadFromMs === undefined)
    throw new RangeError(
      'Internal error: invalid cursor into the index of deleted and expired rows. Please report this bug.',
    );
  return { deadFromMs: Number(deadFromMs), sequence: Number(sequence) as Sequence };
}

export function compareDeadRowPositions(left: DeadRowPosition, right: DeadRowPosition): number {
  return left.deadFromMs - right.deadFromMs || left.sequence - right.sequence;
}
