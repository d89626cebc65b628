// Keeps a replaced or rolled-back disk from writing to its store's backup.

import type { BackupTarget } from '../../ports/backup-target.ts';
import { ROLLBACK_HELLO_WAIT_MS } from '../runtime/limits.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import { listBackup } from './listing.ts';
import { isAheadOfDisk } from './own-segments.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'self' | 'status' | 'store'>;

/**
 * How long to wait before reporting that this disk was replaced. A disk that was merely rolled back, and that reaches
 * its peers, is allowed to accept writes within this time, and so causes no error.
 */
const WRITABLE_WAIT_MS_MAX = 2 * ROLLBACK_HELLO_WAIT_MS;

/** Whether another disk has backed up this store since this disk last did. @throws BackupTargetError */
export async function isSuperseded(
  { self, store }: Dependencies,
  target: BackupTarget,
  targetName: string,
): Promise<boolean> {
  const { segments } = await listBackup(target, `stores/${self.store}.`);
  if (segments.length === 0) return false;
  await store.shared?.refresh();
  // True if this disk has not recorded the newest backup file (segment) as its own, nor any later file.
  return isAheadOfDisk(
    store,
    targetName,
    segments.reduce((newest, one) => (one.atMs >= newest.atMs ? one : newest)),
  );
}

/**
 * Keeps a replaced machine that boots again from writing to the backup. If its peers are unreachable, it looks like a
 * store that restarts during a network partition. The only difference is that its replacement has written newer files
 * to the backup.
 * A disk that accepts client writes is never stopped, because those writes need a backup. If another disk is running
 * too, both then write to the target, which `WriterWatch` reports.
 * @throws if the disk must not write to the target, BackupTargetError
 */
export async function ensureNotReplaced(
  context: Dependencies,
  target: BackupTarget,
  targetName: string,
): Promise<void> {
  const { clock, status } = context;
  if (status.mayWrite || !(await isSuperseded(context, target, targetName))) return;
  if (await pollUntil(clock, WRITABLE_WAIT_MS_MAX, () => status.mayWrite)) return;
  throw new Error(
    "another disk has backed up this store more recently, so this node's disk may be outdated and is not backed up; stop this machine if it was replaced, or else connect it to its peers",
  );
}
