import type { StoreName } from '@meridian/core/base/ids';
import { majoritySize, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { STARTUP_HELLO_WAIT_MS } from '../../runtime/limits.ts';
import { pollUntil } from '../../runtime/timing.ts';
import type { NodeContext } from '../context.ts';

// After an outage, a store lacks the writes that it missed until replication has caught up. Meanwhile, a request
// fetches its key from other replicas first. This file chooses those replicas.

type Dependencies = Pick<NodeContext, 'catchUp' | 'peers' | 'self'>;

/**
 * Returns the stores to query for a key's missed writes, and how many must respond. The goal is to find the writes
 * that this region acknowledged:
 * - If the region has other replicas of the key, each acknowledged write is on a majority of the region's replicas. So
 *   enough of them must respond to form a majority with this store.
 * - If this store is the region's only replica, the region's other nodes forwarded their writes to other regions during
 *   the outage. The replicas there are queried only until this node is ready, because a ready node promises local
 *   latency.
 */
export function sourcesOfMissedWrites({ catchUp, peers, self }: Dependencies, replicas: readonly Replica[]) {
  const others = replicas.filter(({ store }) => store !== self.store);
  const storesInRegion = others.filter(({ region }) => region === self.region).map(({ store }) => store);
  if (storesInRegion.length > 0) return { stores: storesInRegion, needed: majoritySize(storesInRegion.length + 1) - 1 };
  // `catchUp.delaysReadinessFor` is true only while the node delays its readiness for that store's writes.
  const hasNeighbours = peers.otherStores().some(([, [node]]) => node?.region === self.region);
  const storesElsewhere = hasNeighbours
    ? others.map(({ store }) => store).filter((store) => catchUp.delaysReadinessFor(store))
    : [];
  return { stores: storesElsewhere, needed: storesElsewhere.length };
}

/** Gives a node that has just started a short time to connect to `needed` of these stores. */
export function untilConnected(
  { clock, lifecycle, peers }: Pick<NodeContext, 'clock' | 'lifecycle' | 'peers'>,
  stores: readonly StoreName[],
  needed: number,
): Promise<unknown> {
  const waitMs = (lifecycle.startedAtMs ?? 0) + STARTUP_HELLO_WAIT_MS - clock.monotonicMs();
  return pollUntil(clock, waitMs, () => stores.filter((store) => peers.isStoreLive(store)).length >= needed);
}
