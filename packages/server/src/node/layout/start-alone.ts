import { MeridianError } from '@meridian/core/base/errors';
import type { StartAloneResult } from '../service/layout.ts';
import type { NodeContext } from '../store/context.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';

type Dependencies = Pick<NodeContext, 'emptyStart' | 'membership' | 'self' | 'status'>;

/**
 * Lets a node that is waiting for its peers start without them, at an operator's request. A node waits in two cases:
 * - Its store is empty (the state `empty-alone`). `emptyStart.skipWait` ends that wait.
 * - No peer has confirmed yet that its store belongs to their cluster (`isUnconfirmed`).
 * The request fails if the peers' reports indicate that the store belongs to another cluster (`isOutvoted`).
 * See `LayoutService.startAlone`.
 */
export async function startAlone({ emptyStart, membership, self, status }: Dependencies): Promise<StartAloneResult> {
  const wasWaiting = status.state === 'empty-alone' || (membership.isUnconfirmed && !membership.isOutvoted);
  if (wasWaiting)
    await (membership.isUnconfirmed ? membership.confirm() : emptyStart.skipWait().catch(rethrowAsMeridianError));
  if (status.mayRead) return { node: self.node, wasWaiting };
  const reason = membership.isOutvoted
    ? `its store belongs to the cluster ${membership.describeClusterMismatch()}; restart it with its own store or an empty one`
    : status.readRejectionReason;
  throw new MeridianError('LAYOUT_CONFLICT', `${self.node} cannot start alone: ${reason}.`);
}
