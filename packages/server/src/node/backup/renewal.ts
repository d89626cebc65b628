import { NO_SEQUENCE } from '@meridian/core/base/ids';
import type { Backup } from '../../ports/backup-target.ts';
import { type CopyOptions, type CopyProgress, copyStore } from './copy-store.ts';
import { CutBuffer } from './cut-buffer.ts';
import { canBeContinued } from './find-copy.ts';
import type { OwnSegment } from './own-segments.ts';

/**
 * The weekly full backup of a store to a scheduled target. It starts a new *chain*: a full backup, followed by
 * incremental ones. The old chain continues meanwhile, so that new restore points are still created.
 */
export class Renewal {
  readonly progress: CopyProgress = { upTo: NO_SEQUENCE, records: 0, bytes: 0, share: 0 };
  isDone = false;
  /**
   * The last segment (file) of the old chain, which the scheduled backups keep extending. If they can no longer extend
   * it, they start a new chain themselves, and the renewal is aborted.
   */
  oldChainEnd: OwnSegment;

  constructor(old: OwnSegment) {
    this.oldChainEnd = old;
  }

  /**
   * Starts or resumes the new chain. `options` are those of the scheduled backups.
   * @throws the same errors as `copyStore`
   */
  async run(context: Parameters<typeof copyStore>[0], backup: Backup, options: CopyOptions): Promise<void> {
    const { copy: oldChainNumber } = this.oldChainEnd;
    await copyStore(context, backup, {
      ...options,
      // The store records the new chain's segments under this name, apart from those of the old chain.
      targetName: `${options.targetName} (next)`,
      replacedChainNumber: oldChainNumber,
      progress: this.progress,
      // The renewal has its own, unused, buffer for cross-store snapshots, and always yields to clients.
      cutBuffer: new CutBuffer(),
      hurryAfterMs: Number.POSITIVE_INFINITY,
      // Its progress does not affect the reported age of the backup.
      onLatestBackupTime: () => {},
      onUploaded: () => {},
      ensureMayContinue: () => {
        options.ensureMayContinue();
        // Judge the old chain as if it had all writes, so that mere lag does not abort the renewal.
        const caughtUp = { ...this.oldChainEnd, upTo: context.store.sequence };
        if (this.oldChainEnd.copy !== oldChainNumber || !canBeContinued(caughtUp, context))
          throw new Error(
            'the weekly full backup was cancelled, because the regular scheduled backup is starting a full backup anyway; no action is needed',
          );
      },
    });
    this.isDone = true;
  }
}
