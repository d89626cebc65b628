// Helpers with which a request checks whether a store can serve it, or waits until this node's store can. The rules for
// when a node may read, write or vote are in `packages/core/src/cluster/node-status.ts`.

import { MeridianError } from '@meridian/core/base/errors';
import type { StoreName } from '@meridian/core/base/ids';
import type { Deadline } from '../../runtime/deadline.ts';
import { notInLayout, storeTooSlow } from '../../runtime/errors.ts';
import { withTimeout } from '../../runtime/timing.ts';
import type { NodeContext } from '../context.ts';

/**
 * Whether this store is bootstrapping because its disk is new, or its files were corrupt. False for a store that
 * repeats its bootstrap for another reason, such as a rollback to a snapshot, because it keeps its rows meanwhile.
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
 * Asserts that the node may still read. `access/status-guard.ts` checks this when a request arrives, but the node's
 * state can change while the request waits.
 * @throws REPLICA_UNAVAILABLE, built by `notInLayout` for every state that forbids reads
 */
export function ensureMayRead({ status }: Pick<NodeContext, 'status'>): void {
  if (!status.mayRead) throw notInLayout(status);
}

/**
 * Whether a request with a quorum of `required` replicas should count on the replica `name`.
 * - This node's own store must be bootstrapped. Any other store must have a live node.
 * - The store's database must be responding, unless `required` is 1. That is typically a key with a single replica,
 *   for which waiting for the database is the only alternative to failing.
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
 * Waits until this store may write. Writes are blocked while the store may have lost earlier ones, because it could
 * reuse their sequence numbers. `waitUntilWritable` returns a promise only while writes are blocked. It is called in a
 * loop, because they can be blocked again before this function resumes.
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
 * Applies a timeout to `work` on this node's own store, without cancelling the work. Only a *shared* store, one in an
 * external database, gets the timeout, because the database may hang or be unreachable.
 * @throws REPLICA_UNAVAILABLE
 */
export function withSharedStoreTimeout<Result>(
  { clock, store }: Pick<NodeContext, 'clock' | 'store'>,
  timeoutMs: number,
  work: Promise<Result>,
): Promise<Result> {
  return store.shared ? withTimeout(clock, timeoutMs, work, storeTooSlow) : work;
}
