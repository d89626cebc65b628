// Helpers for reading a key from other replicas: candidate order, the call itself, and hedge delays.

import type { RecordKey } from '@meridian/core/base/ids';
import { sortFew } from '@meridian/core/base/sort-few';
import type { Result } from '@meridian/core/protocol/calls';
import type { SessionToken } from '@meridian/core/replication/quorums/session';
import { type Grade, SLOW } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import { HEDGE_MS } from '../runtime/limits.ts';
import { roundMs } from '../runtime/timing.ts';
import type { Hop } from '../service/key-values.ts';
import type { NodeContext } from '../store/context.ts';
import { replicasByHealthAndDistance } from './by-grade.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'catalog' | 'clock' | 'peers' | 'self' | 'sharedCalls'>;

/**
 * One node per other live replica, best first. Stores that are being bootstrapped come last, as they may lack the key.
 * `tolerated` is the worst health grade at which a nearer region is still preferred to a healthier one.
 */
export function liveReplicaPeers(context: Dependencies, key: RecordKey, tolerated: Grade = SLOW): Peer[] {
  const { peers, self } = context;
  const live = replicasByHealthAndDistance(context, key, tolerated)
    .filter(({ store }) => store !== self.store && peers.isStoreLive(store))
    .map(({ store }) => peers.bestNodeOfStore(store) as Peer);
  return sortFew(live, (a, b) => Number(b.isBootstrapped) - Number(a.isBootstrapped));
}

/** Describes a call to `peer` that has just finished, for the list of calls (*hops*) that the client is shown. */
export function finishedHop(context: Dependencies, peer: Peer, startedAtMs: number): Hop {
  const ms = roundMs(context.clock.monotonicMs() - startedAtMs);
  return { node: peer.node, region: peer.region, round: 1, atMs: 0, ms };
}

/**
 * Reads a key from another node's store. `sharedCalls` batches the reads of several requests into one call. A read with
 * a session token may have to wait at the peer, so it gets a call of its own.
 */
export function readFromPeer(
  { calls, sharedCalls }: Dependencies,
  peer: Peer,
  key: RecordKey,
  token: SessionToken | null,
  request: RunningRequest,
): Promise<Result<'read'>> {
  if (!token) return sharedCalls.reads.ask(peer, key, request);
  return calls.call(peer.node, request.requestId, request.deadline.leftMs, { kind: 'read', key, session: token });
}

/**
 * How long a peer may take to respond before other peers are asked too. `HEDGE_MS` is a fixed slack, and also stands in
 * for a round-trip time that has not been measured yet.
 */
export function hedgeDelayFor({ rttMs = HEDGE_MS }: Peer): number {
  return 1.5 * rttMs + HEDGE_MS;
}
