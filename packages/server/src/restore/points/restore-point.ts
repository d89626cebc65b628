import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { firstMsOf } from '@meridian/core/protocol/backup-names';
import type { Segment } from '../../node/backup/listing.ts';
import type { BackupTarget } from '../../ports/backup-target.ts';
import { openPack } from './open-pack.ts';

/*
 * Finds the states to which a backup can be restored, from the listing of its objects.
 *
 * Each store is backed up on its own, in *copies* (also called chains): a full backup, followed by increments. A copy
 * consists of objects called *segments*, with these fields:
 * - `store`: the id of the store's disk.
 * - `copy`: the time at which the full backup began, which identifies the copy.
 * - `after`, `upTo`: the segment has the rows with sequences above `after`, up to `upTo`.
 * - `isEnd`: the backup had caught up with the store, so the store's state at the segment's `atMs` can be restored.
 * A *pack* is an archive of consecutive segments, with times from `firstMsOf(pack)` to `atMs`. It is listed like one
 * segment.
 *
 * A restore point of the cluster is a list of `StorePoint`s, one per store.
 */

/** A store's restore point: its state at one time, and the segments that must be read to get that state. */
export interface StorePoint {
  readonly store: StoreName;
  readonly id: StoreId;
  readonly atMs: number;
  readonly segments: readonly Segment[];
  /** Whether the copy has a gap right after this state, which may therefore be much older than the requested one. */
  readonly lacksFollowingSegments: boolean;
}

/** Replaces each pack that spans `timeMs` with its segments, so that `findRestorePointAt` can choose among them. */
export async function unpackPacksSpanning(
  target: BackupTarget,
  segments: readonly Segment[],
  timeMs: number,
): Promise<readonly Segment[]> {
  const segmentsByPack = new Map<Segment, readonly Segment[]>();
  for (const pack of segments.filter((one) => firstMsOf(one) <= timeMs && timeMs < one.atMs))
    segmentsByPack.set(pack, await openPack(target, pack, await target.read(pack.object.name)));
  return segments.flatMap((segment) => segmentsByPack.get(segment) ?? segment);
}

/**
 * The first and last restore point in these segments, and the number of restore points (`moments`). The times are
 * `null` if there are none.
 */
export function restorePointRange(segments: readonly Segment[]): {
  readonly fromMs: number | null;
  readonly untilMs: number | null;
  readonly moments: number;
} {
  let [fromMs, untilMs, moments] = [Number.POSITIVE_INFINITY, 0, 0];
  for (const segment of segments.filter(({ isEnd }) => isEnd)) {
    fromMs = Math.min(fromMs, firstMsOf(segment));
    untilMs = Math.max(untilMs, segment.atMs);
    moments += segment.pack?.segments ?? 1;
  }
  return moments === 0 ? { fromMs: null, untilMs: null, moments } : { fromMs, untilMs, moments };
}

/**
 * A store that was last backed up this long before the others has probably left the cluster. It is
 * omitted here, and `read/read-backup.ts` adds it only if the others lack keys without it.
 */
const GONE_AFTER_MS = 24 * 3_600_000;

/** A state this close to the requested time is good enough, even if the next state is missing. */
const CLOSE_MS = 60_000;

/**
 * The cluster's restore point for this time: the result of `lastPointPerStore`, without the stores whose state is
 * `GONE_AFTER_MS` older than the newest one. `storesMissingFromPoint` names the omitted stores.
 */
export function findRestorePointAt(
  segments: readonly Segment[],
  timeMs: number,
  isLatest = false,
): readonly StorePoint[] {
  const points = lastPointPerStore(segments, timeMs, isLatest);
  const lastMs = Math.max(...points.map(({ atMs }) => atMs));
  return points.filter(({ atMs }) => lastMs - atMs < GONE_AFTER_MS);
}

/** The last state of the store's previous copy, which may be of another disk. */
export function endOfPreviousCopy(
  { store, segments: [first] }: StorePoint,
  segments: readonly Segment[],
): StorePoint | undefined {
  const earlierCopies = segments.filter((one) => storeNameOf(one.store) === store && one.copy < (first?.copy ?? 0));
  return lastPointPerStore(earlierCopies, Number.POSITIVE_INFINITY, true)[0];
}

/**
 * Finds the last restorable state of each store at or before `timeMs`. Set `isLatest` if the newest data is wanted, and
 * not a particular time. Within a copy, the highest sequence then decides instead of the time, because a clock that was
 * ahead may have given an earlier state a later time.
 */
export function lastPointPerStore(
  segments: readonly Segment[],
  timeMs: number,
  isLatest = false,
): readonly StorePoint[] {
  const isCandidate = ({ isEnd, atMs }: Segment): boolean => isEnd && atMs <= timeMs;
  const lastEndByStore = new Map<StoreName, Segment>();
  for (const segment of segments.filter(isCandidate)) {
    const store = storeNameOf(segment.store);
    if (segment.atMs >= (lastEndByStore.get(store)?.atMs ?? 0)) lastEndByStore.set(store, segment);
  }
  return [...lastEndByStore].map(([store, latestByTime]): StorePoint => {
    const copy = segments.filter((one) => one.store === latestByTime.store && one.copy === latestByTime.copy);
    const end = isLatest
      ? copy.filter(isCandidate).reduce((one, other) => (other.upTo > one.upTo ? other : one), latestByTime)
      : latestByTime;
    // If the next listed segment does not continue from `end`, the segments in between are missing.
    const next = copy.find(({ upTo }) => upTo > end.upTo);
    const lacksFollowingSegments = next !== undefined && next.after > end.upTo && timeMs - end.atMs > CLOSE_MS;
    // An idle store adds segments without rows, which do not raise `upTo`, but have metadata. If such a segment is from
    // after `timeMs`, it is left out too, because it may report a disk loss that had not happened yet.
    const isLater = (one: Segment): boolean =>
      one.upTo > end.upTo || (!isLatest && one.after === end.upTo && one.atMs > timeMs);
    return {
      store,
      id: end.store,
      atMs: end.atMs,
      segments: copy.filter((one) => !isLater(one)),
      lacksFollowingSegments,
    };
  });
}

/** Names the stores that have segments, but no state in the restore point. */
export function storesMissingFromPoint(
  point: readonly StorePoint[],
  segments: readonly Segment[],
): readonly StoreName[] {
  const names = new Set(segments.map(({ store }) => storeNameOf(store)));
  return [...names].filter((name) => !point.some(({ store }) => store === name));
}

/** The sequence at which the last missing segment ends: 0 if none is missing, and infinity if the final ones are. */
export function lastGapEndSequence({ segments, lacksFollowingSegments }: StorePoint): number {
  let [coveredUpTo, gapEnd] = [0, 0];
  for (const { after, upTo } of segments) {
    if (after > coveredUpTo) gapEnd = after;
    coveredUpTo = Math.max(coveredUpTo, upTo);
  }
  return lacksFollowingSegments ? Number.POSITIVE_INFINITY : gapEnd;
}

export function hasAllSegments(point: StorePoint): boolean {
  return lastGapEndSequence(point) === 0;
}
