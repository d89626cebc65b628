// A cloned disk can make two machines (*writers*) back up as one store. A restore must use the backup objects
// (*segments*) of only one, so the operator must exclude the other.
//
// The backup's writer log shows who wrote what. Before a machine adds to a *copy* (a full backup with its increments),
// it logs an entry that points to its previous entry. If A logs a1 and is then cloned as B, the log forks:
//   a1 -> a2 -> a3   (A's branch)
//      -> b1         (B's branch)
// The pair (a2, b1) is a *conflict*. In an entry, `continuesFrom` is the position in the copy from which its writer
// continued. `rival` is set if the writer logged the entry to report that it has seen another writer's entry.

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
 * Returns the segments that leave one writer per store. It omits the writers in `excludedNames`, which come from the
 * command line, and those whose exclusion an operator has stored in the backup. `excludedNames` may also name whole
 * stores, whose conflicts are then ignored. `timeMs` is the time to restore.
 * @throws RestoreRejected if two writers of one store remain that had both started by `timeMs`; BackupTargetError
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
  // The command-line flags override a stored exclusion. A `resolution` is the conflict with its excluded branch first.
  const storedExclusions = conflicts.flatMap((conflict) => {
    const resolution = log.resolutionOf(conflict);
    if (!resolution || conflict.some((branchStart) => excludedEntries.has(branchStart))) return [];
    return {
      writer: writerName(resolution[0]),
      branch: log.branchOf(resolution[0]),
      afterMs: exclusionStartMs(resolution),
    };
  });
  // Old segments are stored in archives. `unpackPacksSpanning` unpacks each archive that spans the given time, because
  // its segments from before and after that time may belong to different writers.
  let segments = allSegments;
  for (const { continuesFrom } of conflicts.flat())
    segments = await unpackPacksSpanning(target, segments, continuesFrom.atMs);
  for (const { afterMs } of storedExclusions) segments = await unpackPacksSpanning(target, segments, afterMs);
  // A position is *contested* if a second writer continued a copy from there. If the first writer had also gone beyond
  // it (`isMixed`), the later segments are *interleaved*: each may be from either writer. They are never read.
  const interleavedPositions = log.contestedPositions().filter(({ isMixed }) => isMixed);
  const byWriter = Map.groupBy(segments, createWriterFinder(log));
  const segmentsOf = (entries: Iterable<WriterEntry>) => [...entries].flatMap((entry) => byWriter.get(entry) ?? []);

  /** Describes the writer of a branch, unless it is excluded or had not started by `timeMs`. */
  const describeActiveWriter = (branchStart: WriterEntry): RivalWriter | undefined => {
    const { store } = branchStart.continuesFrom;
    if (excludedEntries.has(branchStart) || excludedNames.includes(storeNameOf(store))) return undefined;
    if (storedExclusions.some(({ branch }) => branch.includes(branchStart))) return undefined;
    // Example: A is idle after a1, sees b1, and logs a2 only to report B. A's segments are then all under a1. So if a
    // branch starts with such a report, the entries from before the fork are treated as part of the branch.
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
  // The conflicts in which both writers are still in use.
  const pairs = conflicts
    .map((conflict) =>
      conflict.flatMap((branchStart) => describeActiveWriter(branchStart) ?? []).sort((a, b) => a.sinceMs - b.sinceMs),
    )
    .filter(({ length }) => length > 1);
  if (pairs.length > 0) throw new RestoreRejected({ kind: 'two-writers', pairs });

  // No conflict remains. Omit the excluded writers' segments, and warn if a stored exclusion affects this restore.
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
 * The time after which the excluded writer's segments are omitted. If the kept writer started on a new disk, this is
 * when it started, because the excluded writer was the real store until then. For a clone it is 0: all are omitted.
 */
function exclusionStartMs([excluded, kept]: Conflict): number {
  return kept.parent === undefined && kept.continuesFrom.store !== excluded.continuesFrom.store ? kept.atMs : 0;
}

/**
 * Returns a function that finds who wrote a segment: the last log entry before the segment in its copy.
 * `sharedCopies` are the copies with a contested position. In such a copy, an entry that reports a `rival` is skipped,
 * because the reporting writer then abandoned the copy.
 */
export function createWriterFinder(log: WriterLog): (segment: Segment) => WriterEntry | undefined {
  const sharedCopies = new Set(log.contestedPositions().map(copyKey));
  const writingEntries = log.entries
    .filter(({ rival, continuesFrom }) => rival === undefined || !sharedCopies.has(copyKey(continuesFrom)))
    .sort((a, b) => a.continuesFrom.upTo - b.continuesFrom.upTo || a.continuesFrom.atMs - b.continuesFrom.atMs);
  const byCopy = Map.groupBy(writingEntries, ({ continuesFrom }) => copyKey(continuesFrom));
  return (segment) => byCopy.get(copyKey(segment))?.findLast(({ continuesFrom }) => isAfter(segment, continuesFrom));
}
