// The contents of a watch cursor, and how a watcher resumes from it at any node. docs/internals/watch.md explains the rules.
// A watcher reads each key from one replica, its *source*, and has an *offset* (read position) in each source. If its
// sources are unchanged, it *stays* at those offsets. Otherwise it *moves*: it starts in each new source at its
// *watermark*, the sequence up to which it already has that store's data. If that is impossible too, it is *reset*.

import {
  type NamespaceId,
  NO_SEQUENCE,
  type Sequence,
  type StoreId,
  type StoreName,
  storeNameOf,
} from '../../base/ids.ts';
import type { VersionVector } from '../../record/causality/version-vector.ts';
import type { SourceOffset } from './offset.ts';

/**
 * Why a watcher is reset and receives the full state:
 * - `start`: it had no cursor.
 * - `cursor`: its cursor is corrupt, or from another cluster.
 * - `removed`: a source has garbage-collected a deletion or expiry that the watcher may not have seen.
 * - `namespace`: the namespace was recreated or replaced, or its conflict rule has changed.
 * - `disk`: a store that may hold watched keys has lost its data, or was retired.
 * - `layout`: the layout has changed too much for the watcher to stay or move.
 * - `no-cut`: it had to move, but had no watermark for some new source.
 * - `clock`: the time in its cursor is too far ahead of a source's clock.
 */
export const RESET_REASONS = ['start', 'cursor', 'removed', 'namespace', 'disk', 'layout', 'no-cut', 'clock'] as const;
export type ResetReason = (typeof RESET_REASONS)[number];

/** For each store, a sequence up to which the watcher has all of that store's data, or newer data. */
export interface Watermark {
  readonly sequences: VersionVector;
  /** The layout epoch (the layout's version number, raised by layout changes) in which the watermark was determined. */
  readonly epoch: number;
}

/** The state on which a node and a cursor must agree for the cursor's offsets to be valid at that node. */
export interface CursorBasis {
  readonly namespace: NamespaceId;
  /** Whether the namespace resolves conflicts by last writer wins. */
  readonly isLww: boolean;
  /**
   * The fingerprint of the first layout, which is in force until an online layout change.
   */
  readonly clusterFileFingerprint: number;
  readonly epoch: number;
  /** A hash of the assignment of partitions to source stores. */
  readonly assignmentHash: number;
  /** The ids of all stores that hold the namespace. */
  readonly ids: readonly StoreId[];
}

/** Everything that a watcher needs to resume. A cursor is a checkpoint in signed text form. */
export interface Checkpoint extends CursorBasis {
  /** The offset in each source. */
  readonly offsets: ReadonlyMap<StoreId, SourceOffset>;
  readonly watermark: Watermark | undefined;
  /**
   * The latest time at which a key that the watcher has received expires in part: one sibling expires, while another
   * remains. Cursors of release 0.4.0 lack this field, which then counts as infinity.
   */
  readonly lastPartialExpiryMs?: number | undefined;
}

/** The sources and layout state with which a node currently reads a namespace. */
export interface WatchView extends CursorBasis {
  /** The stores that the node reads from. Each key has one of them as its source. */
  readonly sources: readonly StoreId[];
  /**
   * The oldest layout epoch whose cursors may stay at their offsets. An older cursor may span two layout changes, in
   * which a source could have lost keys and regained them. `assignmentHash` would not reveal that.
   */
  readonly minEpochToKeepOffsets: number;
  /**
   * The oldest layout epoch whose watermarks allow a move. Before that epoch, a store that is a source now may not have
   * been sent all writes of the keys that it now serves.
   */
  readonly minEpochToMove: number;
  /** Whether the store with this id is known to have lost rows. */
  readonly isIncomplete: (id: StoreId) => boolean;
  /** `retired`: declared gone for good. `left`: no longer in the layout, or in a region without the namespace. */
  readonly membershipStatusOf: (id: StoreId) => 'retired' | 'left' | 'present';
}

/** Extra information for a watcher whose keys are all in one partition. Its view has only that partition's source. */
export interface SinglePartitionInfo {
  /** The replicas of the partition. `undefined` while the layout changes. */
  readonly replicas: readonly StoreName[] | undefined;
  /** The `assignmentHash` that a view of all partitions would have. Cursors that clients stored under release 0.8.0 carry it. */
  readonly fullAssignmentHash: number | undefined;
}

export type CursorAction =
  | { readonly kind: 'reset'; readonly reason: ResetReason }
  | { readonly kind: 'stays' | 'moves'; readonly checkpoint: Checkpoint };

/** Decides whether a watcher resumes at its offsets, moves to other stores, or needs the full state. */
export function cursorActionFor(checkpoint: Checkpoint, view: WatchView, focus?: SinglePartitionInfo): CursorAction {
  if (checkpoint.namespace !== view.namespace || checkpoint.isLww !== view.isLww) return reset('namespace');
  if (checkpoint.epoch === 0 && checkpoint.clusterFileFingerprint !== view.clusterFileFingerprint)
    return reset('layout');
  // The watcher may hold writes that were lost with a replaced or retired disk, and no event would retract them.
  const replicas = checkpoint.epoch === view.epoch ? focus?.replicas : undefined;
  const heldItsKeys = (id: StoreId): boolean => replicas?.includes(storeNameOf(id)) ?? true;
  if (checkpoint.ids.some((id) => isLost(id, view) && heldItsKeys(id))) return reset('disk');
  const remainingIds = checkpoint.ids.filter((id) => view.membershipStatusOf(id) === 'present' && !isLost(id, view));
  const basis = {
    ...pickCursorBasis(view),
    ids: [...new Set([...view.ids, ...remainingIds])],
    lastPartialExpiryMs: checkpoint.lastPartialExpiryMs,
  };
  const { offsets, watermark } = checkpoint;
  const hasSameAssignment =
    checkpoint.assignmentHash === view.assignmentHash || checkpoint.assignmentHash === focus?.fullAssignmentHash;
  const hasSameSources = hasSameAssignment && view.sources.every((id) => offsets.has(id));
  if (hasSameSources && checkpoint.epoch >= view.minEpochToKeepOffsets) {
    const keptOffsets = new Map([...offsets].filter(([id]) => view.sources.includes(id)));
    return { kind: 'stays', checkpoint: { ...basis, epoch: checkpoint.epoch, offsets: keptOffsets, watermark } };
  }
  // The watcher may never have received the lost keys, and the new sources have them from before the watermark.
  if ([...offsets.keys()].some(view.isIncomplete)) return reset('disk');
  if (!watermark || !view.sources.every((id) => watermark.sequences.has(id))) return reset('no-cut');
  if (watermark.epoch < view.minEpochToMove) return reset('layout');
  const timeMs = Math.min(...[...offsets.values()].map((offset) => offset.timeMs));
  // In each new source, the watcher reads the writes after its watermark, and the expiries from `timeMs` on.
  // - `expiredUpTo`: it has seen none of the rows that expire at exactly `timeMs`.
  // - `untracedRemovalTimeSum`: it does not know yet whether the source has removed values without a tombstone.
  // - `initialScanFrom`: it needs no scan of the existing keys.
  const offsetIn = (id: StoreId): SourceOffset => ({
    sequence: watermark.sequences.get(id) as Sequence,
    timeMs,
    expiredUpTo: NO_SEQUENCE,
    untracedRemovalTimeSum: null,
    initialScanFrom: null,
  });
  // The watermark is discarded. The new sources may return older values, so the watcher is no longer
  // guaranteed to have everything up to the watermark.
  return {
    kind: 'moves',
    checkpoint: { ...basis, offsets: new Map(view.sources.map((id) => [id, offsetIn(id)])), watermark: undefined },
  };
}

function reset(reason: ResetReason): CursorAction {
  return { kind: 'reset', reason };
}

/** Whether the disk with this id is gone: its store is retired, or now has another id. */
function isLost(id: StoreId, view: WatchView): boolean {
  const name = storeNameOf(id);
  return (
    view.membershipStatusOf(id) === 'retired' ||
    view.ids.some((currentId) => currentId !== id && storeNameOf(currentId) === name)
  );
}

export function pickCursorBasis({
  namespace,
  isLww,
  clusterFileFingerprint,
  epoch,
  assignmentHash,
  ids,
}: CursorBasis): CursorBasis {
  return { namespace, isLww, clusterFileFingerprint, epoch, assignmentHash, ids };
}

/** Whether the watcher is still scanning the existing keys, to get the full state after a reset. */
export function isInInitialScan({ offsets }: Checkpoint): boolean {
  return [...offsets.values()].some(({ initialScanFrom }) => initialScanFrom !== null);
}

/** Whether a key that the watcher holds may partially expire after the time of the watcher's offsets. */
export function awaitsPartialExpiry({ offsets, lastPartialExpiryMs = Number.POSITIVE_INFINITY }: Checkpoint): boolean {
  return [...offsets.values()].some(({ timeMs }) => timeMs <= lastPartialExpiryMs);
}

/** Combines per-source watermarks, each valid for the keys of one source, into a watermark that is valid for all keys. */
export function commonWatermark(watermarks: readonly Watermark[]): Watermark {
  const sequences = new Map<StoreId, Sequence>();
  for (const id of watermarks[0]?.sequences.keys() ?? []) {
    const lowest = Math.min(...watermarks.map((watermark) => watermark.sequences.get(id) ?? -1));
    if (lowest >= 0) sequences.set(id, lowest as Sequence);
  }
  return { sequences, epoch: Math.min(...watermarks.map(({ epoch }) => epoch)) };
}
