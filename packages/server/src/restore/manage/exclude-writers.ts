import { listClusterNumbers, targetOfCluster } from '../../node/backup/cluster-directories.ts';
import { listBackup } from '../../node/backup/listing.ts';
import { type WriterEntry, WriterLog, writerName } from '../../node/backup/writer-log.ts';
import type { Backup, BackupTarget } from '../../ports/backup-target.ts';
import { RestoreRejected } from '../contract/restore-errors.ts';
import { createWriterFinder } from '../points/chosen-writers.ts';

/** An excluded writer that has written more recently than the kept writer, and so may be the running store. */
export interface LaterWriter {
  readonly excluded: string;
  readonly kept: string;
}

/**
 * Two machines (*writers*), such as a store and its clone, are in conflict if they have backed up as the same store.
 * This records in the backup that restores must omit the named writers. It deletes nothing, and excluding the other
 * writer of a conflict reverses it.
 * @throws RestoreRejected, before any change, if a writer is not in a conflict or both writers of a conflict are
 * named; BackupTargetError
 */
export async function excludeWriters(location: Backup, writers: readonly string[]): Promise<readonly LaterWriter[]> {
  const targets = (await listClusterNumbers(location.target)).map((number) => targetOfCluster(location.target, number));
  const logs = await Promise.all(targets.map((target) => WriterLog.read(target)));
  const pairs = logs.flatMap((log) => log.conflicts().map((conflict) => conflict.map(writerName)));
  const conflictingWriters = new Set(pairs.flat());
  const unknown = writers.find((writer) => !conflictingWriters.has(writer));
  if (unknown !== undefined)
    throw new RestoreRejected({ kind: 'no-such-writer', writer: unknown, found: [...conflictingWriters] });
  // Two clones can also conflict with each other. Both may be excluded if each conflicts with a writer that is kept.
  const conflictsWithKeptWriter = (name: string): boolean =>
    pairs.some((pair) => pair.includes(name) && pair.some((other) => !writers.includes(other)));
  const fullyExcludedPair = pairs.find(
    (pair) => pair.every((name) => writers.includes(name)) && !pair.every(conflictsWithKeptWriter),
  );
  if (fullyExcludedPair) throw new RestoreRejected({ kind: 'both-writers', writers: fullyExcludedPair });
  const laterByTarget = await Promise.all(
    targets.map((target, at) => findLaterWriters(target, logs[at] as WriterLog, writers)),
  );
  for (const target of targets)
    for (const writer of writers)
      for (const name of (await WriterLog.read(target)).exclusionObjectNames(writer))
        await target.write(name, Buffer.from('\n'));
  return laterByTarget.flat();
}

/**
 * Finds the excluded writers that backed up more recently than their kept rivals. The backup's writer log is a tree in
 * which each writer has a branch. A conflict is the pair of entries that start two branches.
 */
async function findLaterWriters(
  target: BackupTarget,
  log: WriterLog,
  writers: readonly string[],
): Promise<LaterWriter[]> {
  const isExcluded = (branchStart: WriterEntry): boolean => writers.includes(writerName(branchStart));
  const resolvedConflicts = log.conflicts().filter(([one, other]) => isExcluded(one) !== isExcluded(other));
  if (resolvedConflicts.length === 0) return [];
  const byWriter = Map.groupBy((await listBackup(target)).segments, createWriterFinder(log));
  const lastBackupMsOf = (branchStart: WriterEntry): number =>
    log
      .branchOf(branchStart)
      .flatMap((entry) => byWriter.get(entry) ?? [])
      .reduce((latest, { atMs }) => Math.max(latest, atMs), 0);
  return resolvedConflicts
    .map(([one, other]) => (isExcluded(one) ? ([one, other] as const) : ([other, one] as const)))
    .filter(([excluded, kept]) => lastBackupMsOf(excluded) > lastBackupMsOf(kept))
    .map(([excluded, kept]) => ({ excluded: writerName(excluded), kept: writerName(kept) }));
}
