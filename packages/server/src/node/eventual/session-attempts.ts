import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { coversSession, SETTLED, type SessionToken } from '@meridian/core/replication/quorums/session';
import type { Peer } from '../cluster/peer.ts';
import type { ReadOutcome } from '../routing/outcomes.ts';
import { liveReplicas } from '../routing/peer-reads.ts';
import { attemptAt, type ReplicaRead } from '../routing/replica-reads.ts';
import type { HedgedAttempt } from '../runtime/timing.ts';

/**
 * How long a replica of this region may take, beyond its round trip, if its last ping did not cover the session. It answers at once unless
 * it really lacks a write, so a session that comes from another region loses only this much.
 */
const NEAR_WAIT_MS = 10;

/**
 * The attempts to read a key for a session at the other replicas. Those of this region come first whatever their pings say, because a ping
 * is older than the session's latest writes. Otherwise those that are known to cover the session come first.
 */
export function sessionAttempts(
  context: Parameters<typeof attemptAt>[0],
  read: ReplicaRead,
  token: SessionToken,
): HedgedAttempt<ReadOutcome>[] {
  const holders = context.catalog.holders(read.key);
  const holdsKey = (name: StoreName): boolean => holders.some(({ store }) => store === name);
  const covers = (peer: Peer): boolean => coversSession((id) => reportedBy(peer, id), token, holdsKey);
  const live = liveReplicas(context, read.key);
  // A replica of this region that stands behind a distant one is very slow or incomplete, and keeps its place.
  const firstFar = live.findIndex(({ region }) => region !== context.self.region);
  const near = firstFar < 0 ? live : live.slice(0, firstFar);
  const far = live.slice(near.length);
  const attempt = (peer: Peer) => attemptAt(context, peer, read);
  const briefAttempt = (peer: Peer) => ({ ...attempt(peer), hedgeDelayMs: 1.5 * (peer.rttMs ?? 0) + NEAR_WAIT_MS });
  return [
    ...near.filter(covers).map(attempt),
    ...near.filter((peer) => !covers(peer)).map(briefAttempt),
    ...far.filter(covers).map(attempt),
    ...far.filter((peer) => !covers(peer)).map(attempt),
  ];
}

function reportedBy(peer: Peer, id: StoreId): number {
  if (id === SETTLED) return Number(peer.isBootstrapped);
  return id === peer.storeId ? peer.sequence : (peer.applied.get(id) ?? 0);
}
