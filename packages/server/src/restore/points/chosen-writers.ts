// Two machines (*writers*) can back up as the same store, for example after a disk was cloned. Their histories differ,
// so a restore may read only one of them, and the operator must exclude the other. This file applies such exclusions.
// See "Writers" in docs/internals/storage.md.
//
// A store's backup consists of *copies*, each a full backup with its increments, stored as a series of *segments*.
// Segments do not name their writer, but the *writer log* does. Before a writer appends to a copy, it logs an entry
// with the current end of the copy (`continuesFrom`) and its disk's previous entry (`parent`). If machine A logs a1 and
// is then cloned as B, the log forks into two *branches*:
//   a1 -> a2 -> a3   (A)
//      -> b1         (B)
// When A notices b1, it logs a *report*: an entry whose `rival` is b1. The report makes the fork a *conflict*, which is
// represented by the first entries of the two branches, (a2, b1). Such an entry also gives its writer a name.

import { storeNameOf } from '@meridian/core/base/ids';
import { firstMsOf } from '@meridian/core/protocol/backup-names';
import type { Segment } from '../../node/backup/listing.ts';
import {
  type Conflict,
  copyKey,
  ignoreAccessDenied,
  isAfter,
  type WriterEntry,
  WriterLog,
  writerName,
} from '../../node/backup/writer-log.ts';
import type { BackupTarget } from '../../ports/backup-target.ts';
import type { Observer } from '../contract/dependencies.ts';
import { RestoreRejected, type RivalWriter } from '../contract/restore-errors.ts';
import { unpackPacksSpanning } from './restore-point.ts';

/** Whether a value of the flag `--without-store` names one writer of a store, as `<store>@<id of a log entry>`. */
export const isWriterName = (name: string): boolean => name.includes('@');

/**
 * Returns `allSegments` without the segments of excluded writers. A writer is excluded by `excludedNames`, the values
 * of `--without-store`, or by an exclusion that an operator has stored in the backup. If `excludedNames` has the name
 * of a whole store, that store's conflicts are ignored.
 * @throws RestoreRejected if a conflict remains whose writers had both started by `timeMs`, the time to restore;
 * BackupTargetError
 */
export async function keepOneWriterPerStore(
  target: BackupTarget,
  allSegments: readonly Segment[],
  timeMs: number,
  observer: Observer,
  excludedNames: readonly string[] = [],
): Promise<readonly Segment[]> {
  const pendingLog = WriterLog.read(target);
  // The credentials may not permit reading the log. That is an error only if the operator has named a writer.
  const log = await (excludedNames.some(isWriterName) ? pendingLog : pendingLog.catch(ignoreAccessDenied));
  if (!log) {
    await observer.warn({ kind: 'writers-denied' });
    return allSegments;
  }
  const conflicts = log.conflicts();
  const excludedEntries = new Set(
    excludedNames.filter(isWriterName).flatMap((name) => {
      const branchStart = log.entries.find((entry) => writerName(entry) === name);
      if (branchStart) return log.branchOf(branchStart);
      const found = new Set([
        ...allSegments.map(({ store }) => storeNameOf(store)),
        ...conflicts.flat().map(writerName),
      ]);
      throw new RestoreRejected({ kind: 'no-such-store', store: name, found: [...found] });
    }),
  );
  if (conflicts.length + excludedEntries.size === 0) return allSegments;
  // A stored exclusion applies unless the command line excludes a writer of the same conflict. `resolution` is the pair
  // [excluded, kept].
  const storedExclusions = conflicts.flatMap((conflict) => {
    const resolution = log.resolutionOf(conflict);
    if (!resolution || conflict.some((branchStart) => excludedEntries.has(branchStart))) return [];
    return {
      writer: writerName(resolution[0]),
      branch: log.branchOf(resolution[0]),
      afterMs: exclusionStartMs(resolution),
    };
  });
  // Old segments are combined into archives (*packs*). A pack may contain segments from before and after a fork or the
  // start of an exclusion. Such a pack is replaced with its segments, so that each can be kept or omitted.
  let segments = allSegments;
  for (const { continuesFrom } of conflicts.flat())
    segments = await unpackPacksSpanning(target, segments, continuesFrom.atMs);
  for (const { afterMs } of storedExclusions) segments = await unpackPacksSpanning(target, segments, afterMs);
  // Both writers may have appended to the same copy. Suppose that B continued A's copy from sequence 40, and A also
  // wrote beyond 40 before it noticed (`isMixed`). The segments after 40 are then *interleaved*: nothing shows who
  // wrote which, so none of them is restored.
  const interleavedPositions = log.contestedPositions().filter(({ isMixed }) => isMixed);
  const byWriter = Map.groupBy(segments, createWriterFinder(log));
  const segmentsOf = (entries: Iterable<WriterEntry>) => [...entries].flatMap((entry) => byWriter.get(entry) ?? []);

  /**
   * The name of a branch's writer and the time range of its segments. `undefined` if the writer is excluded, or had not
   * started by `timeMs`.
   */
  const describeActiveWriter = (branchStart: WriterEntry): RivalWriter | undefined => {
    const { store } = branchStart.continuesFrom;
    if (excludedEntries.has(branchStart) || excludedNames.includes(storeNameOf(store))) return undefined;
    if (storedExclusions.some(({ branch }) => branch.includes(branchStart))) return undefined;
    // If a2 is itself the report, A wrote under a1 until it noticed B, and may have no segment under a2. So a branch
    // that starts with a report also includes the entries from before the fork.
    const branch = [...log.branchOf(branchStart), ...(branchStart.rival ? log.ancestryOf(branchStart.parent) : [])];
    // Interleaved segments are attributed to both writers.
    const interleavedEntries = branch.filter(({ continuesFrom }) =>
      interleavedPositions.some((position) => copyKey(position) === copyKey(continuesFrom)),
    );
    const writerSegments = [
      ...segmentsOf(branch),
      ...segments.filter((one) => interleavedEntries.some(({ continuesFrom }) => isAfter(one, continuesFrom))),
    ];
    const sinceMs = writerSegments.reduce(
      (earliest, one) => Math.min(earliest, firstMsOf(one)),
      Number.POSITIVE_INFINITY,
    );
    const untilMs = writerSegments.reduce((latest, { atMs }) => Math.max(latest, atMs), 0);
    return sinceMs <= timeMs ? { name: writerName(branchStart), sinceMs, untilMs } : undefined;
  };
  // The unresolved conflicts, each as a pair of writers.
  const pairs = conflicts
    .map((conflict) =>
      conflict.flatMap((branchStart) => describeActiveWriter(branchStart) ?? []).sort((a, b) => a.sinceMs - b.sinceMs),
    )
    .filter(({ length }) => length > 1);
  if (pairs.length > 0) throw new RestoreRejected({ kind: 'two-writers', pairs });

  // Omit the excluded writers' segments. `writers` collects the writers whose stored exclusion removes data from before
  // `timeMs`, for a warning.
  const omittedSegments = new Set(segmentsOf(excludedEntries));
  const writers = new Set<string>();
  for (const { writer, branch, afterMs } of storedExclusions)
    for (const segment of segmentsOf(branch).filter(({ atMs }) => atMs > afterMs)) {
      omittedSegments.add(segment);
      if (firstMsOf(segment) <= timeMs) writers.add(writer);
    }
  if (writers.size > 0) await observer.warn({ kind: 'writers-excluded', writers: [...writers] });
  return segments.filter(
    (segment) => !omittedSegments.has(segment) && !interleavedPositions.some((position) => isAfter(segment, position)),
  );
}

/**
 * The time after which a stored exclusion omits the excluded writer's segments. For a clone it is 0, so the whole
 * branch is omitted. But the kept writer may be a replacement with a new disk and a new store id, while the old machine
 * kept running. The old machine was the real store until the replacement started, so its earlier segments stay.
 */
function exclusionStartMs([excluded, kept]: Conflict): number {
  return kept.parent === undefined && kept.continuesFrom.store !== excluded.continuesFrom.store ? kept.atMs : 0;
}

/**
 * Returns a function that finds the log entry under which a segment was written: the last entry before the segment in
 * its copy. The exception is a report in a copy that both writers have used (`sharedCopies`). The reporting writer then
 * starts a new copy, so the segments that follow are its rival's.
 */
export function createWriterFinder(log: WriterLog): (segment: Segment) => WriterEntry | undefined {
  const sharedCopies = new Set(log.contestedPositions().map(copyKey));
  const writingEntries = log.entries
    .filter(({ rival, continuesFrom }) => rival === undefined || !sharedCopies.has(copyKey(continuesFrom)))
    .sort((a, b) => a.continuesFrom.upTo - b.continuesFrom.upTo || a.continuesFrom.atMs - b.continuesFrom.atMs);
  const byCopy = Map.groupBy(writingEntries, ({ continuesFrom }) => copyKey(continuesFrom));
  return (segment) => byCopy.get(copyKey(segment))?.findLast(({ continuesFrom }) => isAfter(segment, continuesFrom));
}
