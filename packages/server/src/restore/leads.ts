import { storeNameOf } from '@meridian/core/base/ids';
import { firstMsOf, HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import type { Segment } from '../node/backup/listing.ts';
import type { Doubt, DoubtReason } from './doubts.ts';
import type { MergedRows } from './merged-rows.ts';
import type { Leads } from './restore-errors.ts';

const OF_LOSS = new Set<DoubtReason>(['lost-disk', 'lost-disk-damaged', 'written-since-loss', 'lost-since-cut']);

/** Guesses what may work in place of `rows`. `ways-out.ts` tries it. */
export function leadsFrom(rows: MergedRows, doubts: readonly Doubt[], segments: readonly Segment[]): Leads {
  // The other stores may have ended their part of a cut a little after the copies that a doubt is about.
  const ofDoubts = doubts.flatMap(
    ({ cutAtMs, copiedAtMs }) => cutAtMs ?? (copiedAtMs > 0 ? [copiedAtMs + HOLD_MS_MAX, copiedAtMs] : []),
  );
  const beforeDamage = rows.copies.flatMap(
    ({ intactUntilMs, damagedUpTo }) => (damagedUpTo > 0 && intactUntilMs) || [],
  );
  const beginnings = rows.point.flatMap(({ segments: [first] }) => (first ? firstMsOf(first) : []));
  const times = [
    ...ofDoubts,
    ...beforeDamage,
    rows.earliestAtMs,
    Math.min(...beginnings) - 1,
    Math.max(...beginnings) - 1,
  ];
  // Without the last disk of a store, the one before it would be taken for the lost one.
  const lost = doubts.filter(({ reason }) => OF_LOSS.has(reason)).flatMap(({ stores }) => [...stores].map(storeNameOf));
  const disks = segments.filter(({ store, atMs }) => atMs <= rows.atMs && lost.includes(storeNameOf(store)));
  return {
    earlierMs: times.filter((atMs) => atMs < rows.atMs),
    lostDisks: [...new Set(disks.map(({ store }) => store))].filter((id) => !rows.point.some((one) => one.id === id)),
  };
}
