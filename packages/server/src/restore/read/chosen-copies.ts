import { storeNameOf } from '@meridian/core/base/ids';
import {
  areMajorityOfVoters,
  findRetirement,
  type LayoutDefinition,
} from '@meridian/core/cluster/definitions/layout-definition';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { findForkedChains } from '../../node/backup/copy-sidecars.ts';
import type { BackupListing, Segment } from '../../node/backup/listing.ts';
import { lossesKnownTo } from '../losses/lost-disks.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import { storeNamesInLayout } from '../points/coverage.ts';
import type { StorePoint } from '../points/restore-point.ts';

/*
 * A restore merges the backups of all stores. One store's backup is a *copy*: a full backup and its increments, in
 * objects called *segments*. Some copies hold data that the cluster has since abandoned. This file finds them, once the
 * copies have been read. The caller then repeats the merge without the copies that the first four functions return.
 *
 * The last three exported functions look for disks that were rolled back to a snapshot. If they find any, the restore
 * omits nothing more, but reports that its result may be wrong.
 *
 * The evidence is in the *summaries* that a store adds to its copy. `summary` is the latest, and `firstSummary` the
 * first after the store's bootstrap. Each has the store's `claims`, the disk `losses` that it knew of, and `start`: the
 * id and sequence with which its node last started, and when.
 * A copy spans the time from `beganAtMs` to `point.atMs`. A segment has the writes up to the sequence `upTo`, and its
 * field `copy` is the `beganAtMs` of the copy that it belongs to.
 */

/** The copies of stores that the cluster has retired, unless no other copy would remain. */
export function findRetiredCopies(
  copies: readonly StoreCopy[],
  layout: LayoutDefinition | undefined,
): readonly StoreCopy[] {
  const retired = copies.filter(({ point }) => findRetirement(layout, point.id));
  return retired.length < copies.length ? retired : [];
}

/**
 * The copies of stores whose backed-up data predates a loss of several disks. Example: A and B lost their disks on
 * Tuesday, and A's copy is from Monday. `losses/lost-disks.ts` later adds those of its writes that cannot contradict
 * what clients have done since.
 * A loss's `mark` is the time of its detection, on the scale of `versionByClock`.
 */
export function findLostDiskCopies(copies: readonly StoreCopy[]): readonly StoreCopy[] {
  const losses = lossesKnownTo(copies).filter(({ stores }) => stores.length > 1);
  let remaining = copies;
  // Earliest first, because the copies that a later loss omits still report the earlier losses when they are read again.
  for (const { stores, mark } of losses.toSorted((a, b) => a.mark - b.mark)) {
    const lostCopies = remaining.filter(
      ({ point, summary }) =>
        stores.includes(point.store) &&
        versionByClock(point.atMs) < mark &&
        !summary?.losses.some((knownLoss) => knownLoss.mark >= mark),
    );
    const others = remaining.filter(({ point }) => !lostCopies.some((one) => one.point.store === point.store));
    // The lost writes are added later only if a merged copy reports this loss. If none would, omit nothing for it.
    if (lossesKnownTo(others).some((knownLoss) => knownLoss.mark === mark)) remaining = others;
  }
  return copies.filter((copy) => !remaining.includes(copy));
}

/**
 * The copies of stores that have left the layout, once all remaining stores are backed up with the keys that they took
 * over.
 */
export function findRemovedStoreCopies(
  copies: readonly StoreCopy[],
  layout: LayoutDefinition | undefined,
): readonly StoreCopy[] {
  // `running` is the state of the latest layout change, whose phase is `stable` once it has finished. The epoch rises
  // with each phase, so a copy with the current epoch knew the current layout.
  const { phase, epoch } = layout?.running ?? {};
  const stores = storeNamesInLayout(layout);
  const upToDateCopies = copies.filter((copy) => copy.isComplete && copy.layout?.running?.epoch === epoch);
  const areAllCopied = stores.every((store) => upToDateCopies.some(({ point }) => point.store === store));
  return phase === 'stable' && stores.length > 0 && areAllCopied
    ? copies.filter(({ point }) => !stores.includes(point.store))
    : [];
}

/**
 * If a majority of the disks were rolled back to a snapshot, returns the copies that were made before that. They have
 * writes that the cluster has abandoned, under dots and ballots that it has since reused.
 */
export function findPreRollbackCopies(
  copies: readonly StoreCopy[],
  segments: readonly Segment[],
  layout: LayoutDefinition | undefined,
): readonly StoreCopy[] {
  const rolledBack = findRolledBackCopies(copies, segments);
  if (rolledBack.length < majoritySize(storeNamesInLayout(layout).length)) return [];
  return copies.filter(({ point }) =>
    rolledBack.every(({ firstSummary }) => point.atMs < (firstSummary?.start.atMs ?? 0)),
  );
}

/**
 * The copies of stores that restarted behind their own writes. Example: A restarts at sequence 80, but B's copy from
 * before the restart had merged A's writes up to 100. A counts as rolled back, unless it has recovered 81 to 100.
 */
export function findRolledBackCopies(copies: readonly StoreCopy[], segments: readonly Segment[]): readonly StoreCopy[] {
  return copies.filter(({ firstSummary, summary, point, beganAtMs }) => {
    if (!firstSummary || Math.min(beganAtMs, point.atMs) < firstSummary.start.atMs) return false;
    const { id, sequence, atMs } = firstSummary.start;
    // If B's clock is behind, B's copy only seems older than the restart. So require a second proof: a segment of an
    // earlier copy of A, from before the restart, that goes beyond 80.
    if (
      !segments.some(
        (segment) => segment.store === id && segment.copy < beganAtMs && segment.upTo > sequence && segment.atMs < atMs,
      )
    )
      return false;
    // A store that detects its missing writes takes a new id, and gets those writes from its peers.
    const mergedUpTo = point.id === id ? sequence : Math.max(sequence, summary?.claims[id] ?? 0);
    return copies.some((older) => older.point.atMs < atMs && (older.summary?.claims[id] ?? 0) > mergedUpTo);
  });
}

/**
 * The copies of stores that lack writes of their former ids, if they are a majority of all stores or of the voters. Example: A has a new id,
 * and has the writes of its former id up to 80, but B's older copy has them up to 100.
 * Unlike `findRolledBackCopies`, this detects a rollback even after further restarts. But replaced disks can look the
 * same, so the result is no reason to omit a copy.
 */
export function findCopiesLackingOwnWrites(
  copies: readonly StoreCopy[],
  segments: readonly Segment[],
  layout: LayoutDefinition | undefined,
): readonly StoreCopy[] {
  const losses = lossesKnownTo(copies);
  const regressed = copies.filter(({ firstSummary, summary, point, beganAtMs }) => {
    if (!firstSummary || !summary) return false;
    const older = copies.filter((other) => other.point.atMs < firstSummary.start.atMs);
    return segments.some(({ store: id, copy, upTo, atMs }) => {
      if (id === point.id || storeNameOf(id) !== point.store || copy >= beganAtMs) return false;
      // A loss known to the cluster explains the missing writes.
      if (losses.some(({ stores, mark }) => stores.includes(point.store) && versionByClock(atMs) < mark)) return false;
      const mergedUpTo = summary.claims[id] ?? 0;
      return upTo > mergedUpTo && older.some((other) => (other.summary?.claims[id] ?? 0) > mergedUpTo);
    });
  });
  const stores = regressed.map(({ point }) => point.store);
  const isMajority = stores.length >= majoritySize(storeNamesInLayout(layout).length);
  return isMajority || (layout && areMajorityOfVoters(stores, layout)) ? regressed : [];
}

/**
 * The copies of stores that may have been rolled back and kept their ids, however much they have written since.
 * A disk records how its last copy ended. If A's disk lacks that record, as after a rollback, A starts a new copy and
 * marks it as a *fork*. If B's copy ended before A's rollback, it may hold writes that A has undone, so A's copy is
 * returned. Whether B's copy really holds such writes is not checked.
 */
export function findForkedCopies(copies: readonly StoreCopy[], listing: BackupListing): readonly StoreCopy[] {
  return copies.filter(({ firstSummary, point, beganAtMs }) => {
    const forks = findForkedChains(point.id, listing).filter((copy) => copy <= beganAtMs);
    if (!firstSummary || forks.length === 0) return false;
    const rolledBackByMs = correctedForClockSkew(Math.min(Math.max(...forks), firstSummary.start.atMs), point);
    // A copy without a summary is from release 0.6.0 or earlier. Those releases do not record how a copy ended, so a
    // fork after such a copy is no sign of a rollback.
    return copies.some(
      (other) => other.summary && other.point.store !== point.store && other.point.atMs < rolledBackByMs,
    );
  });
}

/**
 * `beforeMs` is the time of an event that preceded the copy. If it is later than the copy's end, it came from a clock
 * that was ahead and has been set back. It is then replaced by the time of the first segment not dated after that end.
 */
function correctedForClockSkew(beforeMs: number, { atMs: endMs, segments }: StorePoint): number {
  return beforeMs <= endMs ? beforeMs : (segments.find(({ atMs }) => atMs <= endMs)?.atMs ?? endMs);
}
