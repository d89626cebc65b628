// Proposes candidate restore points to try when the requested restore is rejected or omits writes.
// A *copy* is one store's backup, and consists of objects called *segments*. A *cut* is a transaction-consistent
// snapshot across stores. The stores finish their parts of one cut within `HOLD_MS_MAX` of each other.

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
 * Estimates the next working restore points after `afterMs`: when each store had finished another
 * copy, and when the stores had finished a cut after that.
 */
export function candidateTimesAfter(afterMs: number, segments: readonly Segment[]): readonly number[] {
  // A segment with `isEnd` completes a restore point. An archive of segments is listed as one segment, and spans the
  // times from `firstMsOf` to `atMs`. Its first time is used if that is late enough.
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
 * The end times of the backups before the latest one, newest first. If there are many, it returns an evenly spaced
 * sample.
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
 * Proposes other restore points than the one that was read into `rows`, for `alternatives.ts` to try. `risks` are the
 * reasons why `rows` may be wrong. `storesWithoutCopy` are the stores whose missing keys caused the rejection.
 */
export function proposeRestorePoints(
  rows: MergedRows,
  risks: readonly RestoreRisk[],
  segments: readonly Segment[],
  storesWithoutCopy: readonly StoreName[] = [],
): CandidateRestorePoints {
  // For each risk: the time of a cut without that risk (`cutAtMs`), or else the time of the copies that cause the risk
  // (`copiedAtMs`, 0 if none). The other stores may have finished their part of the same cut a little later, so
  // `copiedAtMs + HOLD_MS_MAX` is tried first.
  const timesBeforeRisks = risks.flatMap(
    ({ cutAtMs, copiedAtMs }) => cutAtMs ?? (copiedAtMs > 0 ? [copiedAtMs + HOLD_MS_MAX, copiedAtMs] : []),
  );
  // `corruptUpTo` is 0 for an intact copy. `intactUntilMs` is a copy's last restore point before its corruption, or 0.
  const beforeCorruption = rows.copies.flatMap(
    ({ intactUntilMs, corruptUpTo }) => (corruptUpTo > 0 && intactUntilMs) || [],
  );
  const beginningOf = ({ segments: [first] }: StorePoint) => (first ? firstMsOf(first) : []);
  const beginnings = rows.storePoints.flatMap(beginningOf);
  // If a copy is corrupt from its start, none of its restore points works, so stepping back within it would waste an
  // attempt.
  const startsOfUnusableCopies = rows.copies.flatMap(({ intactUntilMs, corruptUpTo, point }) =>
    corruptUpTo > 0 && intactUntilMs === 0 ? beginningOf(point) : [],
  );
  // The most promising come first. A copy's start time minus 1 ms selects the store's previous copy. `earliestAtMs` and
  // `atMs` are the times of the oldest and the newest copy in `rows`.
  const times = [
    ...timesBeforeRisks,
    ...beforeCorruption,
    Math.min(...startsOfUnusableCopies) - 1,
    rows.earliestAtMs,
    Math.min(...beginnings) - 1,
    Math.max(...beginnings) - 1,
  ];
  // `lostDisks` proposes to exclude all former disks of the stores that lost a disk. If only the lost disk were
  // excluded, an even older disk would be taken for the lost one.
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
