import { clusterNumbersIn, targetOfCluster } from '../../node/backup/cluster-folders.ts';
import { WriterLog, writerName } from '../../node/backup/writer-log.ts';
import type { Backup } from '../../ports/backup-target.ts';
import { RestoreRefused } from '../contract/restore-errors.ts';

/**
 * Records in the backup that restores must omit these second writers. It deletes nothing, and excluding the other writer of a conflict
 * reverses it. @throws RestoreRefused before any change if a writer is in no conflict, BackupTargetError
 */
export async function excludeWriters(place: Backup, writers: readonly string[]): Promise<void> {
  const targets = (await clusterNumbersIn(place.target)).map((number) => targetOfCluster(place.target, number));
  const logs = await Promise.all(targets.map((target) => WriterLog.read(target)));
  const found = new Set(logs.flatMap((log) => log.conflicts().flat().map(writerName)));
  const unknown = writers.find((writer) => !found.has(writer));
  if (unknown !== undefined) throw new RestoreRefused({ kind: 'no-such-writer', writer: unknown, found: [...found] });
  for (const target of targets)
    for (const writer of writers)
      for (const name of (await WriterLog.read(target)).namesToExclude(writer))
        await target.write(name, Buffer.from('\n'));
}
