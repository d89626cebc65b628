import type { StoreName } from '@meridian/core/base/ids';
import type { Deadline } from '../runtime/deadline.ts';
import { notInLayout, storeTooSlow } from '../runtime/errors.ts';
import { within } from '../runtime/timing.ts';
import type { NodeContext } from './context.ts';

/** What a part needs to tell whether this store may answer for its keys. */
export type Readiness = Pick<
  NodeContext,
  'bootstrap' | 'lostKeys' | 'peers' | 'placement' | 'refusals' | 'self' | 'store' | 'writesBlocked'
>;

export type Membership = Pick<NodeContext, 'bootstrap' | 'losses' | 'peers' | 'placement' | 'refusals' | 'self'>;

/**
 * Whether this store counts toward a quorum: it has finished its bootstrap, and is known to have lost no writes. Keep `writesBlocked` last:
 * a call of it counts as a waiting write, which can make the store take a new id if no peer has answered yet.
 */
export function isCounted({ bootstrap, peers, writesBlocked }: Readiness): boolean {
  return bootstrap.isBootstrapped() && peers.isAnyGreeted && writesBlocked() === undefined;
}

/**
 * Whether damaged files make the store refuse requests, in a way that other replicas cannot repair. It refuses either all requests, or
 * those for lost keys that have no other replica.
 */
export function isDamaged({ store, lostKeys }: Readiness): boolean {
  return store.damagedFiles !== undefined || lostKeys.withoutReplica().length > 0;
}

/** Whether this store is being bootstrapped onto an empty disk, or after damage. Other bootstraps keep what the store had. */
export function lacksFormerData({ bootstrap, lostKeys }: Pick<NodeContext, 'bootstrap' | 'lostKeys'>): boolean {
  if (bootstrap.isBootstrapped()) return false;
  return bootstrap.isNeverBootstrapped || (lostKeys.salvage?.stage ?? 'filled') !== 'filled';
}

/** Says why this node is outside the cluster and so lacks its data, as a phrase to follow "it". `undefined` if it belongs to the cluster. */
export function whyOutside({ placement, self, peers, refusals, bootstrap, losses }: Membership): string | undefined {
  if (placement.node(self.node) === undefined) return 'has left the cluster';
  if (losses.isOwnDiskShutOut) return 'has a disk that was given up as lost, and must be started with an empty one';
  if (bootstrap.isFileDisputed)
    return 'has a cluster file whose stores, capacities, zones or order of regions the cluster has not agreed on';
  if (bootstrap.isBootstrapped()) return undefined;
  const refusal = bootstrap.isNeverBootstrapped ? refusals.ofEmptyStore : undefined;
  if (bootstrap.isAlone || peers.isStranger || refusal?.isStranger) return 'is not in the layout of the cluster yet';
  return refusal && 'has no data yet, and another node refuses it';
}

/**
 * Refuses a request on a node that is outside the cluster. Such a node has no data, and no peer would give it any.
 * @throws REPLICA_UNAVAILABLE
 */
export function refuseOutside(context: Membership): void {
  const why = whyOutside(context);
  if (why !== undefined) throw notInLayout(why);
}

/**
 * Whether a replica would probably answer. Another store needs a live node, and this store must have finished its bootstrap. A shared
 * store's database must answer too, unless only one replica is `required`. Then no other could stand in, so the request has to wait for
 * that database.
 */
export function isReachable(
  { self, bootstrap, store, peers }: Pick<NodeContext, 'self' | 'bootstrap' | 'store' | 'peers'>,
  name: StoreName,
  required: number,
): boolean {
  if (name !== self.store) return peers.isStoreServing(name, required === 1);
  return bootstrap.isBootstrapped() && (required === 1 || store.shared?.isAnswering !== false);
}

/**
 * Waits until this store is known not to have lost writes, so that it may write. It checks in a loop, because writes can be blocked again
 * meanwhile.
 * @throws the error from `late` if the deadline passes first
 */
export async function untilReady(
  { writesBlocked }: Pick<NodeContext, 'writesBlocked'>,
  deadline: Deadline,
  late: () => Error,
): Promise<void> {
  for (let held = writesBlocked(); held; held = writesBlocked()) await deadline.race(held, late);
}

/**
 * Applies a timeout to `work` on this node's own store, without cancelling the work. Only a shared store gets the timeout, because its
 * database may hang or be unreachable.
 * @throws REPLICA_UNAVAILABLE
 */
export function storeWithin<Result>(
  { clock, store }: Pick<NodeContext, 'clock' | 'store'>,
  timeoutMs: number,
  work: Promise<Result>,
): Promise<Result> {
  return store.shared ? within(clock, timeoutMs, work, storeTooSlow) : work;
}

/**
 * Whether other nodes and load balancers should avoid this node because its disk is stalled. They should not if the other stores are no
 * majority, because a slow answer is better than none.
 */
export function stepsAside({ localStore, peers }: Pick<NodeContext, 'localStore' | 'peers'>): boolean {
  if (!localStore.isStalled) return false;
  const others = peers.otherStores();
  return 2 * others.filter(([name]) => peers.isStoreServing(name)).length > others.length + 1;
}
