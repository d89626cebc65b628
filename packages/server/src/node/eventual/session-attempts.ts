import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { coversSession, SETTLED, type SessionToken } from '@meridian/core/replication/quorums/session';
import type { Peer } from '../cluster/peer.ts';
import type { ReadOutcome } from '../routing/outcomes.ts';
import { liveReplicas } from '../routing/peer-reads.ts';
import { attemptAt, type ReplicaRead } from '../routing/replica-reads.ts';
import type { HedgedAttempt } from '../runtime/timing.ts';

/**
 * How long a replica in this region may take, beyond its round trip, if its last ping did not cover the session. It responds
 * immediately unless it really lacks a write, so a session that comes from another region loses only this much time.
 */
const NEAR_WAIT_MS = 10;

/**
 * The hedged attempts to read a key for a session from the other replicas. Replicas in this region come
 * first regardless of their pings, because a ping is older than the session's latest writes. Within each
 * group, replicas that are known to cover the session come first.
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
  // A replica in this region that is ordered after a distant replica is very slow or incomplete, and keeps its position.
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
