// Where the writes are that a store has missed, while it is behind (`CatchUp.isBehind`).

import type { StoreName } from '@meridian/core/base/ids';
import { quorumOf, type Replica } from '@meridian/core/cluster/placement/by-distance';
import { FIRST_HELLO_MS } from '../../runtime/limits.ts';
import { isDoneWithin } from '../../runtime/timing.ts';
import type { NodeContext } from '../context.ts';

type Dependencies = Pick<NodeContext, 'catchUp' | 'peers' | 'self'>;

/**
 * A majority of the region's replicas has each of its writes. If this store is the only one, the region's other stores have sent their
 * writes to other regions. These are asked only until the node is ready, because a ready node promises local latency.
 */
export function sourcesOf({ catchUp, peers, self }: Dependencies, replicas: readonly Replica[]) {
  const others = replicas.filter(({ store }) => store !== self.store);
  const near = others.filter(({ region }) => region === self.region).map(({ store }) => store);
  if (near.length > 0) return { stores: near, needed: quorumOf(near.length + 1) - 1 };
  const hasNeighbours = peers.otherStores().some(([, [node]]) => node?.region === self.region);
  const far = hasNeighbours ? others.map(({ store }) => store).filter((store) => catchUp.awaits(store)) : [];
  return { stores: far, needed: far.length };
}

/** Gives a node that has just started a moment to meet `needed` of these stores. */
export function untilConnected(
  { clock, lifecycle, peers }: Pick<NodeContext, 'clock' | 'lifecycle' | 'peers'>,
  stores: readonly StoreName[],
  needed: number,
): Promise<unknown> {
  const meetingMs = (lifecycle.startedAtMs ?? 0) + FIRST_HELLO_MS - clock.monotonicMs();
  return isDoneWithin(clock, meetingMs, () => stores.filter((store) => peers.isStoreLive(store)).length >= needed);
}
