// When a restore is rejected or omits writes, this guesses what may work instead: restoring to another time, or
// excluding some disks. `alternatives.ts` tries the guesses, and suggests to the operator only those that work.
//
// A *copy* is a full backup of one store's disk, and its increments. It consists of objects called *segments*, whose
// `store` is the disk's id. A segment with `isEnd` is an *end*: the store can be restored to its state at that `atMs`.
// A restore to a given time takes each store's last end up to that time. A *cut* is a set of ends, one per store, that
// splits no transaction. The time of any of its ends plus `HOLD_MS_MAX` is late enough to include the whole cut.

import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { firstMsOf, HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import type { Segment } from '../../node/backup/listing.ts';
import type { CandidateRestorePoints } from '../contract/restore-errors.ts';
import type { RestoreRisk, RiskReason } from '../contract/restore-risk.ts';
import type { MergedRows } from '../merge/merged-rows.ts';
import type { StorePoint } from '../points/restore-point.ts';

/** The risks that lost disks cause, and that a restore without those disks may avoid. `RiskReason` explains each. */
const DISK_LOSS_RISKS = new Set<RiskReason>([
  'lost-disk',
  'lost-disk-damaged',
  'written-since-loss',
  'lost-since-cut',
  'no-cut-before-loss',
]);

/** Stores that are backed up together finish their copies within this time. */
const ROUND_MS_MAX = 24 * 3_600_000;
/** Each sampled time may cost another read of the backup. */
const SAMPLES_MAX = 6;

/**
 * Proposes two times after `afterMs`: when every store had reached another end, and when the next cut from then on was
 * complete.
 */
export function candidateTimesAfter(afterMs: number, segments: readonly Segment[]): readonly number[] {
  // Old ends are packed into one listed segment, with times from `firstMsOf` to `atMs`. Prefer the first of the two.
  const ends = segments
    .filter(({ isEnd, atMs }) => isEnd && atMs > afterMs)
    .map((end) => ({ ...end, atMs: firstMsOf(end) > afterMs ? firstMsOf(end) : end.atMs }))
    .sort((a, b) => a.atMs - b.atMs);
  const [first] = ends;
  if (!first) return [];
  const nextBackupRound = ends.filter(({ atMs }) => atMs < first.atMs + ROUND_MS_MAX);
  const byStore = Map.groupBy(nextBackupRound, ({ store }) => storeNameOf(store));
  const allBackedUpMs = Math.max(...[...byStore.values()].map(([next = first]) => next.atMs));
  const cut = nextBackupRound.find((end) => end.cut !== undefined && end.atMs >= allBackedUpMs);
  return [allBackedUpMs, (cut?.atMs ?? allBackedUpMs) + HOLD_MS_MAX];
}

/**
 * An evenly spaced sample of the times of all ends, newest first and without the latest. Ends within `HOLD_MS_MAX` of
 * each other count as one.
 */
export function sampleBackupTimes(segments: readonly Segment[]): readonly number[] {
  const ends: number[] = [];
  for (const { atMs } of segments.filter(({ isEnd }) => isEnd).sort((a, b) => b.atMs - a.atMs))
    if (atMs + HOLD_MS_MAX < (ends.at(-1) ?? Number.POSITIVE_INFINITY)) ends.push(atMs);
  const olderEnds = ends.slice(1);
  const length = Math.min(olderEnds.length, SAMPLES_MAX);
  return Array.from({ length }, (_, at) => olderEnds[Math.floor((at * olderEnds.length) / length)] as number);
}

/**
 * `rows` is what the requested restore has read: the end that it took for each store (`storePoints`), the oldest and
 * newest of their times (`earliestAtMs`, `atMs`), and the state of each copy. `risks` are the reasons why that data may
 * be wrong. `storesWithoutCopy` are the stores whose lack of a complete copy caused the rejection.
 */
export function proposeRestorePoints(
  rows: MergedRows,
  risks: readonly RestoreRisk[],
  segments: readonly Segment[],
  storesWithoutCopy: readonly StoreName[] = [],
): CandidateRestorePoints {
  // For each risk: an earlier cut without that risk (`cutAtMs`), or else the last backup of the stores that cause it
  // (`copiedAtMs`, 0 if none). That backup may belong to a cut, so a time after the whole cut is tried first.
  const timesBeforeRisks = risks.flatMap(
    ({ cutAtMs, copiedAtMs }) => cutAtMs ?? (copiedAtMs > 0 ? [copiedAtMs + HOLD_MS_MAX, copiedAtMs] : []),
  );
  // `corruptUpTo` is 0 for an intact copy. `intactUntilMs` is a copy's last end before its corruption, or 0.
  const beforeCorruption = rows.copies.flatMap(
    ({ intactUntilMs, corruptUpTo }) => (corruptUpTo > 0 && intactUntilMs) || [],
  );
  const beginningOf = ({ segments: [first] }: StorePoint) => (first ? firstMsOf(first) : []);
  const beginnings = rows.storePoints.flatMap(beginningOf);
  // If a copy is corrupt from its start, none of its ends works. Only a time before the whole copy can help.
  const startsOfUnusableCopies = rows.copies.flatMap(({ intactUntilMs, corruptUpTo, point }) =>
    corruptUpTo > 0 && intactUntilMs === 0 ? beginningOf(point) : [],
  );
  // The most promising come first. A copy's start time minus 1 ms selects the store's previous copy.
  const times = [
    ...timesBeforeRisks,
    ...beforeCorruption,
    Math.min(...startsOfUnusableCopies) - 1,
    rows.earliestAtMs,
    Math.min(...beginnings) - 1,
    Math.max(...beginnings) - 1,
  ];
  // A restore recovers lost writes from a store's last copy before the loss. Say a store had disks 1, 2 and 3, and lost
  // disk 2. With only disk 2 excluded, it would recover from disk 1. So `lostDisks` lists both former disks.
  const lostStores = risks
    .filter(({ reason }) => DISK_LOSS_RISKS.has(reason))
    .flatMap(({ stores }) => [...stores].map(storeNameOf));
  const disks = segments.filter(({ store, atMs }) => atMs <= rows.atMs && lostStores.includes(storeNameOf(store)));
  // The stores without a copy may have finished one a moment later, long before all stores were backed up again.
  const segmentsOfThoseStores = segments.filter(({ store }) => storesWithoutCopy.includes(storeNameOf(store)));
  return {
    earlierMs: times.filter((atMs) => atMs < rows.atMs),
    laterMs: [segmentsOfThoseStores, segments].flatMap((segmentGroup) => candidateTimesAfter(rows.atMs, segmentGroup)),
    sampledMs: sampleBackupTimes(segments),
    lostDisks: [...new Set(disks.map(({ store }) => store))].filter(
      (id) => !rows.storePoints.some((one) => one.id === id),
    ),
    // The backup of a new disk hides that of the disk it replaced. Excluding the new disks reads the old one instead.
    newDisks: risks
      .flatMap(({ reason, stores }) => (reason === 'replaced-disk' ? [...stores] : []))
      .flatMap((id) => disksAfter(id, segments)),
  };
}

/** The ids of the disks that the same store has had after this one. */
function disksAfter(id: StoreId, segments: readonly Segment[]): readonly StoreId[] {
  const lastMs = segments.reduce((last, { store, atMs }) => (store === id ? Math.max(last, atMs) : last), 0);
  const laterSegments = segments.filter(({ store, atMs }) => storeNameOf(store) === storeNameOf(id) && atMs > lastMs);
  return [...new Set(laterSegments.map(({ store }) => store))];
}
