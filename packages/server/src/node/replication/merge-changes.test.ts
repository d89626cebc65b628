import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import { describe, expect, it } from 'vitest';
import { mergeChanges } from './merge-changes.ts';

const ORIGIN = 'us-1.new' as StoreId;
const FORMER = 'us-1.old' as StoreId;
const FOLLOWER = 'eu-1.aaaa' as StoreId;

interface Stored {
  readonly cursor: number;
  readonly applied: number;
  readonly isFilled: boolean;
}

/** The positions that are stored once a batch without rows, which ends a complete view, has arrived in a bootstrap. */
function positionsAfter(
  stored: Stored,
  mergedTo: number,
  [from, upTo]: readonly [number, number],
  isBootstrapped: boolean,
) {
  const batch: Message<'replicationBatch'> = {
    kind: 'replicationBatch',
    origin: ORIGIN,
    follower: FOLLOWER,
    from: from as Sequence,
    upTo: upTo as Sequence,
    isWhole: true,
    rows: [],
    stream: 1,
  };
  const view = {
    store: FOLLOWER,
    nextSequence: 1 as Sequence,
    claims: new Map(),
    record: () => undefined,
    position: () => stored as StreamPosition,
    metadataEntry: () => undefined,
  };
  const { positions } = mergeChanges(view, [batch], {
    missingRecords: { isBootstrapCopying: () => false, removedWrites: () => undefined },
    origin: ORIGIN,
    originClaims: new Map(),
    deferredClaims: { withDeferredClaim: (_origin, position) => position },
    stream: { mergedTo: mergedTo as Sequence, isBootstrap: true },
    isBootstrapped,
    isBootstrapEnding: false,
    isHeldHere: () => true,
    isArriving: () => false,
    missingOfFormerIds: () => [[FORMER, 40 as Sequence]],
    wallMs: 0,
    addChosen: (_key, state) => state,
  });
  return positions && Object.fromEntries(positions);
}

describe('a batch of a bootstrap', () => {
  const filled = { cursor: 60, applied: 60, isFilled: true };

  it('moves the position and the claims of former ids if it continues the stream', () => {
    const stored = { cursor: 50, applied: 50, isFilled: false };
    expect(positionsAfter(stored, 50, [50, 60], true)).toEqual({
      [ORIGIN]: filled,
      [FORMER]: { cursor: 40, applied: 40, isFilled: true },
    });
  });

  // Its walk began again at 0, below the cursor. The batch from 10 to 30 was lost, with writes of the former id.
  it('claims nothing if the batch before it was lost, even below the stored cursor', () => {
    const stored = { cursor: 50, applied: 50, isFilled: false };
    expect(positionsAfter(stored, 10, [30, 60], true)).toBeUndefined();
  });

  // The origin was being bootstrapped itself when it was read, so `resetStreamCursor` moved the cursor to 0. This batch
  // was on its way.
  it('claims nothing if the origin must be read again from the start', () => {
    const stored = { cursor: 0, applied: 50, isFilled: false };
    expect(positionsAfter(stored, 50, [50, 60], false)).toBeUndefined();
  });
});
