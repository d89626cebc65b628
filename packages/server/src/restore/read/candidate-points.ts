import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { firstMsOf, HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import type { Segment } from '../../node/backup/listing.ts';
import type { CandidateRestorePoints } from '../contract/restore-errors.ts';
import type { RestoreRisk, RiskReason } from '../contract/restore-risk.ts';
import type { MergedRows } from '../merge/merged-rows.ts';
import type { StorePoint } from '../points/restore-point.ts';

const OF_LOSS = new Set<RiskReason>([
  'lost-disk',
  'lost-disk-damaged',
  'written-since-loss',
  'lost-since-cut',
  'no-cut-before-loss',
]);

/** The stores that are backed up together have ended their copies within this time. */
const ROUND_MS_MAX = 24 * 3_600_000;
/** Each sampled time may cost another read of the backup. */
const SAMPLES_MAX = 6;

/** Guesses the next moments that work after `afterMs`: when each store had ended a copy again, and when they had ended a cut after that. */
export function timesAfter(afterMs: number, segments: readonly Segment[]): readonly number[] {
  const ends = segments
    .filter(({ isEnd, atMs }) => isEnd && atMs > afterMs)
    .map((end) => ({ ...end, atMs: firstMsOf(end) > afterMs ? firstMsOf(end) : end.atMs }))
    .sort((a, b) => a.atMs - b.atMs);
  const [first] = ends;
  if (!first) return [];
  const round = ends.filter(({ atMs }) => atMs < first.atMs + ROUND_MS_MAX);
  const byStore = Map.groupBy(round, ({ store }) => storeNameOf(store));
  const copiedMs = Math.max(...[...byStore.values()].map(([next = first]) => next.atMs));
  const cut = round.find((end) => end.cut !== undefined && end.atMs >= copiedMs);
  return [copiedMs, (cut?.atMs ?? copiedMs) + HOLD_MS_MAX];
}

/** The times at which the backups before the latest one ended, newest first. Of many, it returns an evenly spaced sample. */
export function sampledTimes(segments: readonly Segment[]): readonly number[] {
  const ends: number[] = [];
  for (const { atMs } of segments.filter(({ isEnd }) => isEnd).sort((a, b) => b.atMs - a.atMs))
    if (atMs + HOLD_MS_MAX < (ends.at(-1) ?? Number.POSITIVE_INFINITY)) ends.push(atMs);
  const older = ends.slice(1);
  const length = Math.min(older.length, SAMPLES_MAX);
  return Array.from({ length }, (_, at) => older[Math.floor((at * older.length) / length)] as number);
}

/** Guesses what may work in place of `rows`. `alternatives.ts` tries it. `uncopied` are the stores for whose keys it is refused. */
export function candidatesFrom(
  rows: MergedRows,
  risks: readonly RestoreRisk[],
  segments: readonly Segment[],
  uncopied: readonly StoreName[] = [],
): CandidateRestorePoints {
  // The other stores may have ended their part of a cut a little after the copies that a doubt is about.
  const ofRisks = risks.flatMap(
    ({ cutAtMs, copiedAtMs }) => cutAtMs ?? (copiedAtMs > 0 ? [copiedAtMs + HOLD_MS_MAX, copiedAtMs] : []),
  );
  const beforeCorruption = rows.copies.flatMap(
    ({ intactUntilMs, corruptUpTo }) => (corruptUpTo > 0 && intactUntilMs) || [],
  );
  const beginningOf = ({ segments: [first] }: StorePoint) => (first ? firstMsOf(first) : []);
  const beginnings = rows.point.flatMap(beginningOf);
  // No moment of a copy works that is damaged from its beginning, so a step back within it would waste a try.
  const ofUseless = rows.copies.flatMap(({ intactUntilMs, corruptUpTo, point }) =>
    corruptUpTo > 0 && intactUntilMs === 0 ? beginningOf(point) : [],
  );
  const times = [
    ...ofRisks,
    ...beforeCorruption,
    Math.min(...ofUseless) - 1,
    rows.earliestAtMs,
    Math.min(...beginnings) - 1,
    Math.max(...beginnings) - 1,
  ];
  // Without the last disk of a store, the one before it would be taken for the lost one.
  const lost = risks.filter(({ reason }) => OF_LOSS.has(reason)).flatMap(({ stores }) => [...stores].map(storeNameOf));
  const disks = segments.filter(({ store, atMs }) => atMs <= rows.atMs && lost.includes(storeNameOf(store)));
  // They may have ended the same backup a moment later, long before all stores were copied again.
  const ofUncopied = segments.filter(({ store }) => uncopied.includes(storeNameOf(store)));
  return {
    earlierMs: times.filter((atMs) => atMs < rows.atMs),
    laterMs: [ofUncopied, segments].flatMap((some) => timesAfter(rows.atMs, some)),
    sampledMs: sampledTimes(segments),
    lostDisks: [...new Set(disks.map(({ store }) => store))].filter((id) => !rows.point.some((one) => one.id === id)),
    newDisks: risks
      .flatMap(({ reason, stores }) => (reason === 'replaced-disk' ? [...stores] : []))
      .flatMap((id) => disksAfter(id, segments)),
  };
}

function disksAfter(id: StoreId, segments: readonly Segment[]): readonly StoreId[] {
  const lastMs = segments.reduce((last, { store, atMs }) => (store === id ? Math.max(last, atMs) : last), 0);
  const later = segments.filter(({ store, atMs }) => storeNameOf(store) === storeNameOf(id) && atMs > lastMs);
  return [...new Set(later.map(({ store }) => store))];
}
