// Passes an operator's request about lost or restored rows on to the store that it concerns.

import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, StoreName } from '@meridian/core/base/ids';
import type { Call, CallKind, Result } from '@meridian/core/protocol/calls';
import { CallFailed } from '../cluster/calls.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

/** The calls that change the receiver's store, so that their outcome is unknown if no response arrives. */
const CHANGING_CALLS: readonly CallKind[] = ['startRefill', 'keepOldRows', 'dropOldRows', 'clearAccusation'];

/** @throws INVALID_BODY for an unknown store; LAYOUT_CONFLICT if it is down */
export function liveNodeOf({ peers, placement }: Pick<NodeContext, 'peers' | 'placement'>, store: StoreName): Peer {
  const peer = peers.bestNodeOfStore(store);
  if (!peer) {
    const truncatedName = store.slice(0, 64);
    const storeOfNamedNode = placement.node(truncatedName as NodeName)?.store;
    const advice = storeOfNamedNode
      ? `The node of that name uses the store ${storeOfNamedNode}.`
      : 'See "meridian layout show".';
    throw new MeridianError('INVALID_BODY', `The cluster has no store "${truncatedName}". ${advice}`, {
      store: truncatedName,
    });
  }
  if (!peers.isLive(peer)) throw conflict(`The store ${store} cannot be reached. Start its node first.`);
  return peer;
}

/** @throws REPLICA_UNAVAILABLE, OUTCOME_UNKNOWN, or the peer's error */
export async function sendRequest<Kind extends CallKind>(
  { calls }: Pick<NodeContext, 'calls'>,
  { node }: Peer,
  call: Call & { readonly kind: Kind },
  { requestId, timeoutMs }: RequestOptions,
): Promise<Result<Kind>> {
  try {
    return await calls.call<Kind>(node, requestId, timeoutMs, call);
  } catch (error) {
    if (!(error instanceof CallFailed)) throw error;
    const code = CHANGING_CALLS.includes(call.kind) && error.wasSent ? 'OUTCOME_UNKNOWN' : 'REPLICA_UNAVAILABLE';
    throw new MeridianError(code, `${node} did not respond. Check "meridian status", and try again.`, { node });
  }
}

/** For one of several steps that share a request's timeout. */
export function withHalfTimeout(options: RequestOptions): RequestOptions {
  return { ...options, timeoutMs: Math.ceil(options.timeoutMs / 2) };
}

export function conflict(detail: string): MeridianError {
  return new MeridianError('LAYOUT_CONFLICT', detail);
}
