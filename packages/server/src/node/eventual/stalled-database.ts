// Lets `record-writes.ts` forward writes to other stores while this node's shared database (PostgreSQL) is stalled.

import type { RecordKey } from '@meridian/core/base/ids';
import { hasStalledDatabase, type Peer } from '../cluster/peer.ts';
import { forwardingTargets } from '../routing/forward.ts';
import type { NodeContext } from '../store/context.ts';

/** Whether this node's database serves reads, but takes seconds per commit. See docs/internals/links.md. */
export function isDatabaseStalled({ status, store }: Pick<NodeContext, 'status' | 'store'>): boolean {
  return status.isStoreStalled && store.shared !== undefined;
}

/**
 * The nodes that can accept a key's writes in place of a stalled database, best first. The other nodes of that
 * database cannot, even if they have not noticed the stall: they would wait for the same lock.
 */
export function findStandInNodes(context: Parameters<typeof forwardingTargets>[0], key: RecordKey): readonly Peer[] {
  return [...forwardingTargets(context, key)].filter(
    (peer) => !context.peers.sharesStore(peer) && !hasStalledDatabase(peer),
  );
}
