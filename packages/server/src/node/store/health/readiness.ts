// Readiness checks and waits that requests use. `packages/core/src/cluster/node-status.ts` decides
// whether a node may read, write, vote or be ready.

import { MeridianError } from '@meridian/core/base/errors';
import type { StoreName } from '@meridian/core/base/ids';
import type { Deadline } from '../../runtime/deadline.ts';
import { notInLayout, storeTooSlow } from '../../runtime/errors.ts';
import { withTimeout } from '../../runtime/timing.ts';
import type { NodeContext } from '../context.ts';

/**
 * Whether this store is being bootstrapped onto an empty disk, or after corruption. Other bootstraps keep the store's
 * existing data.
 */
export function isBootstrappingWithoutData({
  bootstrap,
  lostKeys,
}: Pick<NodeContext, 'bootstrap' | 'lostKeys'>): boolean {
  if (bootstrap.isBootstrapped()) return false;
  // `salvage` records a recovery from corrupt files. Its stage is `filled` once the bootstrap after it has finished.
  return bootstrap.isNeverBootstrapped || (lostKeys.salvage?.stage ?? 'filled') !== 'filled';
}

/**
 * Asserts that the node may still read, before it responds to a request that has waited. New requests
 * are checked by `access/status-guard.ts`. Despite its name, `notInLayout` is the error for any state that forbids
 * reads.
 * @throws REPLICA_UNAVAILABLE
 */
export function ensureMayRead({ status }: Pick<NodeContext, 'status'>): void {
  if (!status.mayRead) throw notInLayout(status);
}

/**
 * Whether the replica `name` would probably respond to a request that needs `required` replicas.
 * - Another node's store must have a live node. This node's own store must have finished its bootstrap.
 * - If the store is a shared database, that database must be responding too. This check is skipped if `required` is 1:
 *   no other replica could substitute, so the request has to wait for that database.
 */
export function isReplicaReachable(
  { self, bootstrap, status, peers }: Pick<NodeContext, 'self' | 'bootstrap' | 'status' | 'peers'>,
  name: StoreName,
  required: number,
): boolean {
  if (name !== self.store) return peers.isStoreServing(name, required === 1);
  return required === 1 ? bootstrap.isBootstrapped() : status.isStoreReadable;
}

/**
 * Waits until this store is known not to have lost writes, so that it may write. Checks in a loop,
 * because writes can be blocked again meanwhile. `waitUntilWritable` returns a promise only while writes are blocked.
 * @throws the error from `timeoutError` if the deadline passes first, STORE_FULL, SHUTTING_DOWN
 */
export async function untilWritable(
  { waitUntilWritable }: Pick<NodeContext, 'waitUntilWritable'>,
  deadline: Deadline,
  timeoutError: () => Error,
): Promise<void> {
  for (let unblocked = waitUntilWritable(); unblocked; unblocked = waitUntilWritable())
    await deadline.race(unblocked, timeoutError);
}

/**
 * Like `untilWritable`, for reads and Paxos votes. For those, a full disk only means that this store cannot count
 * towards a quorum, so this throws the error from `timeoutError` instead of STORE_FULL.
 */
export function untilReadyToVote(
  context: Pick<NodeContext, 'waitUntilWritable'>,
  deadline: Deadline,
  timeoutError: () => Error,
): Promise<void> {
  return untilWritable(context, deadline, timeoutError).catch((error: unknown) => {
    throw error instanceof MeridianError && error.code === 'STORE_FULL' ? timeoutError() : error;
  });
}

/**
 * Applies a timeout to `work` on this node's own store, without cancelling the work. Only a shared store gets the timeout, because its
 * database may hang or be unreachable.
 * @throws REPLICA_UNAVAILABLE
 */
export function withSharedStoreTimeout<Result>(
  { clock, store }: Pick<NodeContext, 'clock' | 'store'>,
  timeoutMs: number,
  work: Promise<Result>,
): Promise<Result> {
  return store.shared ? withTimeout(clock, timeoutMs, work, storeTooSlow) : work;
}
