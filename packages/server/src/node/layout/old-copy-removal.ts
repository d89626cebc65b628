import type { LinkOwner } from '../replication/link-owner.ts';
import { FULL_SCAN_BEHIND_AFTER_MS, Job, type PassResult } from '../runtime/job.ts';
import type { NodeContext } from '../store/context.ts';

type Dependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'log' | 'losses' | 'oldCopies' | 'placement' | 'self' | 'status'
>;

const TASK = 'old-copies';

/**
 * Runs `clean`, the work of the phase `cleaning`, on a store that has not taken part in that phase: after a
 * bootstrap, and once on a store of an earlier release.
 */
export function oldCopyRemovalJob(context: Dependencies, linkOwner: LinkOwner, clean: () => Promise<void>): Job {
  const { catalog, log, oldCopies } = context;
  return new Job(context, {
    name: 'old-copies',
    isDue: () => !oldCopies.isClean && mayErase(context) && linkOwner.isTaskAssignedHere(TASK),
    pass: async (): Promise<PassResult> => {
      await clean();
      if (oldCopies.isClean && (catalog.layout.latest?.version ?? 1) > 1)
        log.info({ event: 'layout.old_copies_erased' }, 'this store has no old copies of moved keys any more');
      return { isUnfinished: !oldCopies.isClean };
    },
    behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
  });
}

/** Whether it is settled which keys this store holds. `deleteMovedRows` then waits for the replicas of each row. */
function mayErase({ catalog, losses, placement, self, status }: Dependencies): boolean {
  const { layout } = catalog;
  // A wrong cluster file must erase nothing. Without an agreed layout, nothing tells a wrong file from a right one.
  const isAgreed = layout.latest !== undefined;
  // Because of a loss, the operator may yet need a copy from this disk.
  const hasOpenLoss = losses.unaccepted.length > 0;
  const isMember = placement.regionOfStore(self.store) !== undefined;
  return isAgreed && !layout.isChanging && !hasOpenLoss && isMember && status.mayVote;
}
