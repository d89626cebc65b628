// Reads a key from one other replica, in eventual and strong namespaces. The reads are hedged: the nearest replica is
// asked first, and the next one as well if the first fails or is slow. The first response wins.

import { MalformedBytes } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey } from '@meridian/core/base/ids';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import { decodeRowAsRecord } from '@meridian/core/replication/stored-record';
import { lastClaimReport, type Peer } from '../cluster/peer.ts';
import type { Deadline, RunningRequest } from '../runtime/deadline.ts';
import { noReplicaReached, noReplicaRespondedInTime, storeTooSlow } from '../runtime/errors.ts';
import { firstSuccess, type HedgedAttempt } from '../runtime/timing.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { stalenessAfterTrip } from '../store/freshness/staleness.ts';
import { corruptRecordError, lostToCorruptionError } from '../store/store-errors.ts';
import { worstToleratedGrade } from './by-grade.ts';
import type { ReadOutcome } from './outcomes.ts';
import { finishedHop, hedgeDelayFor, liveReplicaPeers, readFromPeer } from './peer-reads.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'calls' | 'clock' | 'bootstrap' | 'incompleteStores' | 'localStore' | 'lostKeys' | 'sharedCalls'>;

/** What to read. With a `token`, only a replica that has everything that this session has seen may respond. */
export interface ReplicaRead {
  readonly key: RecordKey;
  readonly token: SessionToken | null;
  readonly request: RunningRequest;
}

/**
 * How long a read waits for this node's own database before it asks other replicas too. Even a busy
 * database in the same region responds in less time.
 */
const STORE_HEDGE_DELAY_MS = 250;

/**
 * Reads a key for which this store is not a replica, from the nearest replica. Within its region, `preferred` is
 * asked first.
 * @throws REPLICA_UNAVAILABLE
 */
export function readFromNearestReplica(
  context: Dependencies,
  read: ReplicaRead,
  preferred?: Peer,
): Promise<ReadOutcome> {
  const attempts = attemptsAtOthers(context, read, preferred);
  if (attempts.length === 0) throw noReplicaReached(context.catalog.replicas(read.key));
  return runHedged(context, attempts, read.request.deadline, noReplicaRespondedInTime);
}

/**
 * Reads from the nearest replica that has finished its bootstrap, and from an incomplete one only as a last resort.
 * Returns `undefined` if none responds within half of the remaining time.
 * @throws REPLICA_UNAVAILABLE instead, if this store may have lost the key in a corrupt file
 */
export async function readFromBootstrappedReplica(
  context: Dependencies,
  read: ReplicaRead,
): Promise<ReadOutcome | undefined> {
  // Without a response, the caller uses what it has read from this store. That is wrong if a corrupt file held the key.
  // Check now, because a repair during the wait would clear `mayBeLost`, although the local read had missed the key.
  const mayBeLostToCorruption = context.lostKeys.mayBeLost(read.key);
  const withoutResponse = () => (mayBeLostToCorruption ? Promise.reject(lostToCorruptionError()) : undefined);
  const bootstrapped = liveReplicaPeers(context, read.key).filter(({ isBootstrapped }) => isBootstrapped);
  if (bootstrapped.length === 0) return withoutResponse();
  const isIncomplete = ({ storeId }: Peer): number => Number(context.incompleteStores.has(storeId));
  const attempts = bootstrapped
    .sort((one, other) => isIncomplete(one) - isIncomplete(other))
    .map((peer) => hedgedReadAttempt(context, peer, read));
  return runHedged(context, attempts, read.request.deadline.subDeadline(1 / 2), noReplicaRespondedInTime).catch(
    withoutResponse,
  );
}

/** Reads from another replica if `error` indicates that this store's record of the key is corrupt. Any other error is rethrown. */
export function readElsewhereIfCorrupt(context: Dependencies, read: ReplicaRead, error: unknown): Promise<ReadOutcome> {
  if (!(error instanceof MalformedBytes)) throw error;
  context.localStore.onCorrupt(read.key);
  const attempts = attemptsAtOthers(context, read);
  if (attempts.length === 0) throw corruptRecordError(read.key);
  return runHedged(context, attempts, read.request.deadline, noReplicaRespondedInTime);
}

/**
 * Waits for `localRead`, a read of this node's store. If that store is a shared database and is slow or down, other
 * replicas are asked as well. `toResult` converts a replica's response to the type of `localRead`.
 */
export async function readLocalFirst<Result>(
  context: Dependencies,
  read: ReplicaRead,
  localRead: Promise<Result>,
  toResult: (outcome: ReadOutcome) => Result,
): Promise<Result> {
  if (!context.store.shared) return localRead;
  const { deadline } = read.request;
  try {
    return await deadline.subDeadline(1 / 2, STORE_HEDGE_DELAY_MS).race(localRead, storeTooSlow);
  } catch {
    const others = attemptsAtOthers(context, read).map(({ hedgeDelayMs, run }) => ({
      hedgeDelayMs,
      run: () => run().then(toResult),
    }));
    return runHedged(context, [{ hedgeDelayMs: 0, run: () => localRead }, ...others], deadline, storeTooSlow);
  }
}

/**
 * Runs hedged attempts until the deadline, and resolves with the first success.
 * @throws the last rejection from a replica, the error from `timeoutError`, or REPLICA_UNAVAILABLE
 */
export function runHedged<Result>(
  { clock }: Dependencies,
  attempts: readonly HedgedAttempt<Result>[],
  deadline: Deadline,
  timeoutError: () => Error,
): Promise<Result> {
  return deadline.race(firstSuccess(clock, attempts), timeoutError).catch((error: unknown) => {
    throw error instanceof MeridianError ? error : noReplicaRespondedInTime();
  });
}

function attemptsAtOthers(
  context: Dependencies,
  read: ReplicaRead,
  preferred?: Peer,
): readonly HedgedAttempt<ReadOutcome>[] {
  const live = liveReplicaPeers(context, read.key, worstToleratedGrade(read.request));
  const isPreferred = preferred !== undefined && live[0]?.region === preferred.region && live.includes(preferred);
  const peers = isPreferred ? [preferred, ...live.filter((peer) => peer !== preferred)] : live;
  return peers.map((peer) => hedgedReadAttempt(context, peer, read));
}

/** One attempt of a hedged read, at `peer`. */
export function hedgedReadAttempt(context: Dependencies, peer: Peer, read: ReplicaRead): HedgedAttempt<ReadOutcome> {
  return { hedgeDelayMs: hedgeDelayFor(peer), run: () => readAt(context, peer, read) };
}

async function readAt(context: Dependencies, peer: Peer, { key, token, request }: ReplicaRead): Promise<ReadOutcome> {
  const startedAtMs = context.clock.monotonicMs();
  // While this store bootstraps, it may hold values whose deletes it has missed. To detect those below, note the claims
  // and the store id that the peer last reported, before the read is sent.
  const claimsBeforeRead = context.bootstrap.mayHaveMissedDeletes ? lastClaimReport(peer) : undefined;
  const {
    record: bytes,
    storeId: store,
    isCounted: countsInQuorums,
    stalenessMs,
  } = await readFromPeer(context, peer, key, token, request);
  const hop = finishedHop(context, peer, startedAtMs);
  const mayBeLost = !bytes && context.incompleteStores.has(store);
  return {
    record: bytes ? decodeRowAsRecord(bytes) : undefined,
    // If the peer had merged a write (its claims covered it) and now has no record, the value was deleted. That holds
    // only if the peer's store counts in quorums, still has the same id, and is not known to have lost rows.
    claimsBeforeRead:
      !bytes && countsInQuorums && claimsBeforeRead?.id === store && !mayBeLost ? claimsBeforeRead.claims : undefined,
    node: peer.node,
    region: peer.region,
    store,
    asked: 1,
    answered: 1,
    hops: [hop],
    rounds: 1,
    stalenessMs: mayBeLost ? null : stalenessAfterTrip(stalenessMs, hop.ms),
  };
}
