import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { coversSession, SETTLED, type SessionToken } from '@meridian/core/replication/quorums/session';
import type { Peer } from '../cluster/peer.ts';
import type { ReadOutcome } from '../routing/outcomes.ts';
import { liveReplicas } from '../routing/peer-reads.ts';
import { attemptAt, type ReplicaRead } from '../routing/replica-reads.ts';
import type { HedgedAttempt } from '../runtime/timing.ts';

/**
 * The extra time, beyond its round trip, given to a replica in this region whose last ping did not show all of the
 * session's writes. Then the next replica is asked too. The replica responds immediately unless it really lacks a
 * write, so a client that has moved here from another region loses only this much time.
 */
const NEAR_WAIT_MS = 10;

/**
 * Orders the other replicas for a hedged read with a session token. A replica *covers* the session if it has all
 * writes in the token, and its pings report which writes it has. Replicas in this region come first regardless of
 * their pings, because the last ping may predate the session's latest writes. Among the near replicas, and among the
 * distant ones, those that are known to cover the session come first.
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

/**
 * The sequence up to which the peer has reported having the writes of store `id`. The pseudo-id `SETTLED` stands for
 * writes that every store had, which any bootstrapped peer therefore has.
 */
function reportedBy(peer: Peer, id: StoreId): number {
  if (id === SETTLED) return Number(peer.isBootstrapped);
  return id === peer.storeId ? peer.sequence : (peer.applied.get(id) ?? 0);
}
