import { MeridianError } from '@meridian/core/base/errors';
import type { StartAloneResult } from '../service/layout.ts';
import type { NodeContext } from '../store/context.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';

type Dependencies = Pick<NodeContext, 'emptyStart' | 'membership' | 'self' | 'status'>;

/** Lets a node with an empty store serve before it has reached a peer. See `LayoutService.startAlone`. */
export async function startAlone({ emptyStart, membership, self, status }: Dependencies): Promise<StartAloneResult> {
  const wasWaiting = status.state === 'empty-alone';
  if (wasWaiting) await emptyStart.skipWait().catch(rethrowAsMeridianError);
  if (status.mayRead) return { node: self.node, wasWaiting };
  const reason = membership.isOutvoted
    ? `its store belongs to the cluster ${membership.describeClusterMismatch()}; restart it with its own store or an empty one`
    : status.readRejectionReason;
  throw new MeridianError('LAYOUT_CONFLICT', `${self.node} cannot start alone: ${reason}.`);
}
