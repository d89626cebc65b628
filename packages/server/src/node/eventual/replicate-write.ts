// Gets a write to an eventual key confirmed by a quorum of the key's replicas:
// 1. Before the write is stored, `chooseConfirmingReplicas` checks that enough replicas are up.
// 2. Once it is durable here, `replicateStoredWrite` waits for the replication streams, which deliver every write
//    anyway. If they do not confirm it in time, the record is sent by RPC.
// A *global* quorum is a majority of the replicas in all regions. A *regional* quorum is a majority of those in this
// region, but replicas elsewhere may *stand in* for missing ones.
// The response's *receipt* tells the client how the write was served.

import type { MeridianError } from '@meridian/core/base/errors';
import type { RecordKey, StoreName } from '@meridian/core/base/ids';
import { type Replica, regionsOf } from '@meridian/core/cluster/placement/by-distance';
import { hasQuorum, type Quorum } from '@meridian/core/cluster/placement/quorum';
import {
  addDurable,
  addWriteFailure,
  isWriteDecided,
  isWriteImpossible,
  type QuorumWrite,
  startWrite,
} from '@meridian/core/replication/quorums/write';
import { CallFailed } from '../cluster/calls.ts';
import { VERY_SLOW } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import type { Peers } from '../cluster/peers.ts';
import type { ServedBy } from '../routing/outcomes.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import {
  explainMissingReplicas,
  outcomeUnknown,
  quorumUnavailable,
  requiredReplicasToReport,
} from '../runtime/errors.ts';
import { firstSuccess, roundMs } from '../runtime/timing.ts';
import type { Hop } from '../service/key-values.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { isReplicaReachable, withSharedStoreTimeout } from '../store/health/readiness.ts';
import type { LocalWriteResult } from '../store/writes/next-record.ts';
import type { AwaitedClaims } from './awaited-claims.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls' | 'clock' | 'bootstrap' | 'localStore' | 'status'>;

/** How long a write waits for the calls within its region before it also asks replicas in other regions. */
const REGION_HEDGE_DELAY_MS = 250;

export interface WriteToReplicate {
  readonly key: RecordKey;
  readonly bytes: Uint8Array;
  readonly replicas: readonly Replica[];
  /** Replicas that are known to have the record on disk. */
  readonly durableStores: readonly StoreName[];
  readonly quorum: Quorum;
  /** The number of this message round within the request, for the receipt. */
  readonly round: number;
  readonly request: RunningRequest;
}

export interface ReplicatedWrite {
  readonly write: QuorumWrite;
  /** The calls to other nodes that succeeded, for the receipt. */
  readonly hops: readonly Hop[];
}

/** A write that is durable on this store, and has not been replicated yet. */
export interface StoredWrite {
  readonly key: RecordKey;
  readonly stored: LocalWriteResult;
  /** The data for the receipt so far: the serving node, and the numbers of replicas and messages. */
  readonly served: ServedBy;
  readonly isGlobalQuorum: boolean;
  readonly request: RunningRequest;
}

/** The replicas that can confirm a write, and the quorum of them that must. */
export interface ConfirmingReplicas {
  readonly replicas: readonly Replica[];
  readonly quorum: Quorum;
}

/**
 * Chooses the replicas of which a quorum must confirm a write. These are `replicas`, plus stand-ins if the quorum is
 * regional and too few of them are up and responsive. `isEverywhere` means that the quorum is global.
 * @throws QUORUM_UNAVAILABLE
 */
export function chooseConfirmingReplicas(
  context: Dependencies,
  key: RecordKey,
  replicas: readonly Replica[],
  isEverywhere: boolean,
): ConfirmingReplicas {
  const quorum = context.catalog.quorum(replicas);
  if (quorum.required <= 1) return { replicas, quorum };
  // This store counts toward a regional quorum even while it is being bootstrapped.
  const isUp = ({ store }: Replica): boolean =>
    (store === context.self.store && !isEverywhere) || isReplicaReachable(context, store, quorum.required);
  const isResponsive = ({ store }: Replica): boolean =>
    isEverywhere || store === context.self.store || context.peers.gradeOfStore(store) !== VERY_SLOW;
  if (hasQuorum(quorum, replicas, (replica) => isUp(replica) && isResponsive(replica))) return { replicas, quorum };
  const withOtherRegions = isEverywhere ? undefined : withStandIns(context, key, quorum);
  if (withOtherRegions && withOtherRegions.replicas.filter(isUp).length >= quorum.required) return withOtherRegions;
  const missing = replicas.filter((replica) => !isUp(replica));
  throw quorumUnavailable(
    quorum,
    replicas.length - missing.length,
    missing,
    explainMissingReplicas(context, 'Nothing was written.'),
  );
}

/** Requires the same number of confirmations, but accepts them from the key's replicas in any region. */
function withStandIns({ catalog }: Dependencies, key: RecordKey, { required }: Quorum): ConfirmingReplicas {
  return { replicas: catalog.replicas(key), quorum: { required } };
}

/**
 * Replicates a locally durable write, and resolves once a quorum has it on disk.
 * @throws OUTCOME_UNKNOWN, QUORUM_UNAVAILABLE
 */
export async function replicateStoredWrite(
  context: Dependencies,
  claims: AwaitedClaims,
  write: StoredWrite,
  { replicas, quorum }: ConfirmingReplicas,
): Promise<ServedBy> {
  const { catalog } = context;
  let { served } = write;
  if (quorum.required > 1) {
    served =
      (await awaitStreams(claims, write, replicas, quorum)) ??
      (await replicateByRpc(context, write, { replicas, quorum }));
  }
  // If a layout change has meanwhile given the key other replicas, replicate to the new quorum too, because a later
  // read may query only the new replicas.
  for (
    let asked = replicas, needed = quorum;
    write.isGlobalQuorum && !catalog.isQuorumStillValid(write.key, asked, needed);
  ) {
    asked = catalog.replicas(write.key);
    needed = catalog.quorum(asked);
    served = await replicateOnce(context, write, served, asked, needed);
  }
  return served;
}

/**
 * Waits for the replication streams to deliver the write to a quorum, as the replicas' claims show. `undefined` if the
 * streams cannot do that, or take too long.
 */
function awaitStreams(
  claims: AwaitedClaims,
  { key, stored: { store, sequence, bytes }, served, request: { deadline } }: StoredWrite,
  replicas: readonly Replica[],
  quorum: Quorum,
): Promise<ServedBy | undefined> | undefined {
  // Without a sequence, nothing new was stored. `layouts` is set if a layout change requires two majorities.
  if (sequence === undefined || quorum.layouts) return undefined;
  const startedAtMs = deadline.spentMs;
  const write = {
    key,
    store,
    sequence,
    bytes: bytes?.length ?? 0,
    replicas,
    needed: quorum.required - 1,
    leftMs: deadline.timeoutMs - startedAtMs,
  };
  return claims.wait(write)?.then((peers) => {
    if (!peers) return undefined;
    const round = served.rounds + 1;
    const atMs = roundMs(startedAtMs);
    const ms = roundMs(deadline.spentMs - startedAtMs);
    const hops = served.hops.concat(peers.map(({ node, region }) => ({ node, region, round, atMs, ms })));
    return {
      node: served.node,
      region: served.region,
      store,
      asked: replicas.length,
      answered: peers.length + 1,
      hops,
      rounds: round,
    };
  });
}

/** Replicates by RPC. For a regional quorum, stand-ins are also asked once the region's replicas fail or are slow. */
function replicateByRpc(context: Dependencies, write: StoredWrite, confirmers: ConfirmingReplicas): Promise<ServedBy> {
  const ask = ({ replicas, quorum }: ConfirmingReplicas) =>
    replicateOnce(context, write, write.served, replicas, quorum);
  const withOtherRegions = withStandIns(context, write.key, confirmers.quorum);
  if (write.isGlobalQuorum || withOtherRegions.replicas.length <= confirmers.replicas.length) return ask(confirmers);
  const hedgeDelayMs = Math.min(REGION_HEDGE_DELAY_MS, write.request.deadline.leftMs / 4);
  return firstSuccess(
    context.clock,
    [confirmers, withOtherRegions].map((some) => ({ hedgeDelayMs, run: () => ask(some) })),
  );
}

async function replicateOnce(
  context: Dependencies,
  { key, stored, isGlobalQuorum, request }: StoredWrite,
  served: ServedBy,
  replicas: readonly Replica[],
  quorum: Quorum,
): Promise<ServedBy> {
  const { self, status } = context;
  const round = served.rounds + 1;
  // This store's copy counts toward a global quorum only if it `mayVote`: it is bootstrapped, is not fenced, and has
  // verified that it lost no writes.
  const { write, hops } = await replicateWrite(context, {
    key,
    bytes: stored.bytes as Uint8Array,
    replicas,
    durableStores: isGlobalQuorum && !status.mayVote ? [] : [self.store],
    quorum,
    round,
    request,
  });
  const reached = write.durable.size;
  if (isWriteDecided(write))
    return { ...served, asked: replicas.length, answered: reached, hops: [...served.hops, ...hops], rounds: round };
  const missing = replicas.filter(({ store }) => !write.durable.has(store));
  // Without a sequence, nothing new was stored. Otherwise the write may still replicate, so its outcome is unknown.
  throw stored.sequence === undefined ? quorumUnavailable(quorum, reached, missing) : notConfirmedError(write, missing);
}

function notConfirmedError({ quorum, durable }: QuorumWrite, missing: readonly Replica[]): MeridianError {
  const required = requiredReplicasToReport(quorum, durable.size);
  const missingRegions = regionsOf(missing);
  const summary = `${durable.size} of ${required} required replicas confirmed the write. Not confirmed by: ${missingRegions.join(', ')}.`;
  return outcomeUnknown(summary, { required, reached: durable.size, missingRegions });
}

/**
 * Sends a record to all replicas that are not known to have it. Resolves once a quorum has the record on disk, or once so many
 * replicas have failed that no quorum is possible. Call `isWriteDecided` on the result to distinguish the two cases.
 */
export function replicateWrite(context: Dependencies, input: WriteToReplicate): Promise<ReplicatedWrite> {
  const { self, clock, localStore } = context;
  const { key, bytes, replicas } = input;
  const { deadline } = input.request;
  const atMs = roundMs(deadline.spentMs);
  const startedAtMs = clock.monotonicMs();
  const hops: Hop[] = [];
  let write = startWrite(
    replicas.map(({ store }) => store),
    input.quorum,
  );
  for (const store of input.durableStores) write = addDurable(write, store);
  return new Promise((resolve) => {
    const onOutcome = (next: QuorumWrite): void => {
      write = next;
      if (isWriteDecided(write) || isWriteImpossible(write)) resolve({ write, hops: [...hops] });
    };
    const trackMerge = <Result>(
      store: StoreName,
      merged: Promise<Result>,
      onDurable: (result: Result) => void,
    ): void => {
      merged.then(
        (result) => {
          onDurable(result);
          onOutcome(addDurable(write, store));
        },
        () => onOutcome(addWriteFailure(write, store)),
      );
    };
    onOutcome(write);
    for (const { store } of replicas) {
      if (write.durable.has(store)) continue;
      if (store === self.store && !context.status.mayVote) onOutcome(addWriteFailure(write, store));
      else if (store === self.store)
        trackMerge(
          store,
          withSharedStoreTimeout(context, deadline.leftMs, localStore.merge([{ key, bytes }])),
          () => undefined,
        );
      else
        trackMerge(store, mergeAt(context, store, input), ({ node, region }) => {
          const ms = roundMs(clock.monotonicMs() - startedAtMs);
          hops.push({ node, region, round: input.round, atMs, ms });
        });
    }
  });
}

/**
 * Sends the record to one node of a store, and to its next node if that fails. The retry is safe, because merging is idempotent. Resolves
 * with the node that made the record durable.
 */
async function mergeAt(
  { peers, calls }: Dependencies,
  store: StoreName,
  { key, bytes, request }: WriteToReplicate,
): Promise<Peer> {
  const triedPeers = new Set<Peer>();
  let failure: unknown;
  for (let peer = peers.bestNodeOfStore(store); peer; peer = findUntriedNode(peers, store, triedPeers)) {
    triedPeers.add(peer);
    try {
      await calls.call(peer.node, request.requestId, request.deadline.leftMs, { kind: 'merge', rows: [[key, bytes]] });
      return peer;
    } catch (error) {
      failure = error;
    }
  }
  // Without a `failure`, there was no node to try. `false` tells the caller that nothing was sent.
  throw (
    failure ??
    new CallFailed(
      `the write cannot be replicated to the store ${store}, because none of its nodes can be reached; check "meridian status"`,
      false,
    )
  );
}

function findUntriedNode(peers: Peers, store: StoreName, triedPeers: ReadonlySet<Peer>): Peer | undefined {
  return peers.nodesOf(store).find((peer) => !triedPeers.has(peer) && peers.isLive(peer));
}
