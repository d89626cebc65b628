import { storeNameOf } from '@meridian/core/base/ids';
import { findRetirement, type LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { versionByClock } from '@meridian/core/cluster/definitions/namespace-changes';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { findForkedChains } from '../../node/backup/copy-sidecars.ts';
import type { BackupListing, Segment } from '../../node/backup/listing.ts';
import { lossesKnownTo } from '../losses/lost-disks.ts';
import type { StoreCopy } from '../merge/store-copy.ts';
import { storeNamesInLayout } from '../points/coverage.ts';
import type { StorePoint } from '../points/restore-point.ts';

/*
 * Decides which stores' backups (*copies*) must not be merged with the others, because the store was retired, was
 * removed, lost its disk or was rolled back. That is known only after reading each copy's *summary*, which has:
 * - `claims`: up to which sequence the store had merged each other store's writes.
 * - `start`: the store's id and sequence when its node started, and that time.
 * - `losses`: the disk losses that it knew of. A loss's `mark` is its time, converted by `versionByClock`.
 * `summary` is a copy's latest summary, and `firstSummary` its earliest. A *segment* is one backup object. It has the
 * writes up to the sequence `upTo`, and its `copy` is the time at which its full backup began.
 * A copy's `point` has the store's name (`store`), its id (`id`), and the time at which the copy ends (`atMs`).
 * `findRolledBackCopies`, `findCopiesLackingOwnWrites` and `findForkedCopies` detect a rollback in different ways. The
 * copies that they return are still merged, and the restore reports that its result may be wrong.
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
 * The copies of disks that were lost together. Example: A and B lost their disks on Tuesday, and A's copy is from
 * Monday, so it is returned. `losses/lost-disks.ts` merges such copies by other rules.
 */
export function findLostDiskCopies(copies: readonly StoreCopy[]): readonly StoreCopy[] {
  const losses = lossesKnownTo(copies).filter(({ stores }) => stores.length > 1);
  const lostCopies = copies.filter(({ point, summary }) =>
    losses.some(
      ({ stores, mark }) =>
        stores.includes(point.store) &&
        versionByClock(point.atMs) < mark &&
        !summary?.losses.some((knownLoss) => knownLoss.mark >= mark),
    ),
  );
  // The caller omits the returned stores and reads the backup again. Some remaining copy must still report a loss.
  const others = copies.filter(({ point }) => !lostCopies.some((one) => one.point.store === point.store));
  return lossesKnownTo(others).length > 0 ? lostCopies : [];
}

/**
 * The stores that have left the layout, once all other stores have been backed up with the keys that they took over.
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
 * The copies of stores whose disks were rolled back. Example: A restarts at sequence 80, but B's older copy had merged
 * A's writes up to 100. A counts as rolled back, unless it has since recovered the writes 81 to 100.
 */
export function findRolledBackCopies(copies: readonly StoreCopy[], segments: readonly Segment[]): readonly StoreCopy[] {
  return copies.filter(({ firstSummary, summary, point, beganAtMs }) => {
    if (!firstSummary || Math.min(beganAtMs, point.atMs) < firstSummary.start.atMs) return false;
    const { id, sequence, atMs } = firstSummary.start;
    // B's clock may be behind, so that its copy only seems older than A's restart. So A's own segments from before the
    // restart must go beyond 80 too.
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
 * The copies of stores that lack their own earlier writes. Example: A has a new id, and has the writes of its former id
 * up to 80, but B's older copy has them up to 100. Such copies are returned only if they are a majority.
 * Unlike `findRolledBackCopies`, this still works after further restarts. Replaced disks can look the same, so it is no
 * reason to omit a copy.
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
  return regressed.length >= majoritySize(storeNamesInLayout(layout).length) ? regressed : [];
}

/**
 * The copies of stores that were rolled back and kept their ids, whatever they have written since. Example: A finds
 * that its backup has later writes than its disk, and records that as a *fork*. If B was last backed up before the
 * fork, B's copy may have A's undone writes, so A's copy is returned. Whether B's copy does have them is not checked.
 */
export function findForkedCopies(copies: readonly StoreCopy[], listing: BackupListing): readonly StoreCopy[] {
  return copies.filter(({ firstSummary, point, beganAtMs }) => {
    const forks = findForkedChains(point.id, listing).filter((copy) => copy <= beganAtMs);
    if (!firstSummary || forks.length === 0) return false;
    const rolledBackByMs = correctedForClockSkew(Math.min(Math.max(...forks), firstSummary.start.atMs), point);
    // Ignore copies without a summary, from release 0.6.0. A fork means that a disk has no record of how its previous
    // copy ended. That release kept no such record, so a fork proves nothing about its copies.
    return copies.some(
      (other) => other.summary && other.point.store !== point.store && other.point.atMs < rolledBackByMs,
    );
  });
}

/**
 * Returns `beforeMs`, which should be a time before the copy started. If it is even later than the copy's end, a clock
 * was ahead and has been set back. The result is then the time of the copy's first segment that is dated no later than
 * the copy's end.
 */
function correctedForClockSkew(beforeMs: number, { atMs: endMs, segments }: StorePoint): number {
  return beforeMs <= endMs ? beforeMs : (segments.find(({ atMs }) => atMs <= endMs)?.atMs ?? endMs);
}
