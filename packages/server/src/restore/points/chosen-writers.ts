// Chooses which backup objects (*segments*) to read when two machines (*writers*), such as a store and its clone, have
// backed up as the same store. Each writer adds entries to the backup's writer log. The entries form a tree, and a
// *conflict* is a pair of branches that were written concurrently. An operator resolves it by excluding one writer.
// A *copy* is one full backup of a store with its increments, and a *pack* is an archive of consecutive segments.

import { storeNameOf } from '@meridian/core/base/ids';
import { firstMsOf } from '@meridian/core/protocol/backup-names';
import type { Segment } from '../../node/backup/listing.ts';
import {
  type Conflict,
  copyKey,
  isAfter,
  unlessDenied,
  type WriterEntry,
  WriterLog,
  writerName,
} from '../../node/backup/writer-log.ts';
import type { BackupTarget } from '../../ports/backup-target.ts';
import type { Observer } from '../contract/dependencies.ts';
import { RestoreRejected, type RivalWriter } from '../contract/restore-errors.ts';
import { openedAt } from './restore-point.ts';

/** Whether a value of `withoutStores` names one writer of a store. */
export const isWriterName = (name: string): boolean => name.includes('@');

/**
 * Returns the segments, except those of the writers in `without`, and of the writers that an operator has excluded in the backup itself.
 * @throws RestoreRejected if two writers of one store remain that had both started by `timeMs`; BackupTargetError
 */
export async function ofOneWriter(
  target: BackupTarget,
  listed: readonly Segment[],
  timeMs: number,
  observer: Observer,
  without: readonly string[] = [],
): Promise<readonly Segment[]> {
  const reading = WriterLog.read(target);
  const log = await (without.some(isWriterName) ? reading : reading.catch(unlessDenied));
  if (!log) {
    await observer.warn({ kind: 'writers-denied' });
    return listed;
  }
  const conflicts = log.conflicts();
  const excluded = new Set(
    without.filter(isWriterName).flatMap((name) => {
      const first = log.entries.find((entry) => writerName(entry) === name);
      if (first) return log.branchOf(first);
      const found = new Set([...listed.map(({ store }) => storeNameOf(store)), ...conflicts.flat().map(writerName)]);
      throw new RestoreRejected({ kind: 'no-such-store', store: name, found: [...found] });
    }),
  );
  if (conflicts.length + excluded.size === 0) return listed;
  // The command-line flags override a stored exclusion.
  const resolved = conflicts.flatMap((conflict) => {
    const resolution = log.resolutionOf(conflict);
    if (!resolution || conflict.some((first) => excluded.has(first))) return [];
    return {
      writer: writerName(resolution[0]),
      branch: log.branchOf(resolution[0]),
      afterMs: replacedAtMs(resolution),
    };
  });
  // A pack may have segments from both before and after the start of a branch.
  let segments = listed;
  for (const { after } of conflicts.flat()) segments = await openedAt(target, segments, after.atMs);
  for (const { afterMs } of resolved) segments = await openedAt(target, segments, afterMs);
  const mixed = log.contested().filter(({ isMixed }) => isMixed);
  const byWriter = Map.groupBy(segments, writerFinder(log));
  const segmentsOf = (entries: Iterable<WriterEntry>) => [...entries].flatMap((entry) => byWriter.get(entry) ?? []);

  /** Describes the writer of a branch, unless it is excluded or had not started by `timeMs`. */
  const describe = (first: WriterEntry): RivalWriter | undefined => {
    const { store } = first.after;
    if (excluded.has(first) || without.includes(storeNameOf(store))) return undefined;
    if (resolved.some(({ branch }) => branch.includes(first))) return undefined;
    // A branch that starts with a conflict report belongs to the writer that was there first. That writer may have been idle since.
    const branch = [...log.branchOf(first), ...(first.rival ? log.ancestryOf(first.parent) : [])];
    // Segments in which two writers are mixed count for both.
    const inMixed = branch.filter(({ after }) => mixed.some((place) => copyKey(place) === copyKey(after)));
    const writerSegments = [
      ...segmentsOf(branch),
      ...segments.filter((one) => inMixed.some(({ after }) => isAfter(one, after))),
    ];
    const sinceMs = writerSegments.reduce(
      (earliest, one) => Math.min(earliest, firstMsOf(one)),
      Number.POSITIVE_INFINITY,
    );
    const untilMs = writerSegments.reduce((latest, { atMs }) => Math.max(latest, atMs), 0);
    return sinceMs <= timeMs ? { name: writerName(first), sinceMs, untilMs } : undefined;
  };
  const pairs = conflicts
    .map((conflict) => conflict.flatMap((first) => describe(first) ?? []).sort((a, b) => a.sinceMs - b.sinceMs))
    .filter(({ length }) => length > 1);
  if (pairs.length > 0) throw new RestoreRejected({ kind: 'two-writers', pairs });

  const leftOut = new Set(segmentsOf(excluded));
  const writers = new Set<string>();
  for (const { writer, branch, afterMs } of resolved)
    for (const segment of segmentsOf(branch).filter(({ atMs }) => atMs > afterMs)) {
      leftOut.add(segment);
      if (firstMsOf(segment) <= timeMs) writers.add(writer);
    }
  if (writers.size > 0) await observer.warn({ kind: 'writers-excluded', writers: [...writers] });
  return segments.filter((segment) => !leftOut.has(segment) && !mixed.some((place) => isAfter(segment, place)));
}

/**
 * The time until which the excluded writer's segments still count. If the kept writer started on a new disk, the
 * excluded writer was the real store until then. Returns 0 for a clone.
 */
function replacedAtMs([excluded, kept]: Conflict): number {
  return kept.parent === undefined && kept.after.store !== excluded.after.store ? kept.atMs : 0;
}

/**
 * Returns a function that finds who wrote a segment: the last log entry before the segment in its copy. An entry that
 * reports a second writer in its own copy does not count, because its writer then abandoned that copy.
 */
export function writerFinder(log: WriterLog): (segment: Segment) => WriterEntry | undefined {
  const contested = new Set(log.contested().map(copyKey));
  const writing = log.entries
    .filter(({ rival, after }) => rival === undefined || !contested.has(copyKey(after)))
    .sort((a, b) => a.after.upTo - b.after.upTo || a.after.atMs - b.after.atMs);
  const byCopy = Map.groupBy(writing, ({ after }) => copyKey(after));
  return (segment) => byCopy.get(copyKey(segment))?.findLast(({ after }) => isAfter(segment, after));
}
