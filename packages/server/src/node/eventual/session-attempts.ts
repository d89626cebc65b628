import type { StoreId, StoreName } from '@meridian/core/base/ids';
import { coversSession, SETTLED, type SessionToken } from '@meridian/core/replication/quorums/session';
import type { Peer } from '../cluster/peer.ts';
import type { ReadOutcome } from '../routing/outcomes.ts';
import { liveReplicaPeers } from '../routing/peer-reads.ts';
import { hedgedReadAttempt, type ReplicaRead } from '../routing/replica-reads.ts';
import type { HedgedAttempt } from '../runtime/timing.ts';

/**
 * A replica in this region may have all of a session's writes, although its last ping did not show them. If so, it
 * responds immediately. So it is asked early, but gets only this long beyond its round trip before the next replica is
 * asked too. A client that has moved here from another region then loses little time.
 */
const NEAR_WAIT_MS = 10;

/**
 * Orders the other replicas for a hedged read with a session token. A replica *covers* the session if it has all
 * writes in the token, and its pings report which writes it has. Replicas in this region come first regardless of
 * their pings, because the last ping may predate the session's latest writes. Among the near replicas, and among the
 * distant ones, those that are known to cover the session come first.
 */
export function planSessionReadAttempts(
  context: Parameters<typeof hedgedReadAttempt>[0],
  read: ReplicaRead,
  token: SessionToken,
): HedgedAttempt<ReadOutcome>[] {
  const holders = context.catalog.holders(read.key);
  const holdsKey = (name: StoreName): boolean => holders.some(({ store }) => store === name);
  const covers = (peer: Peer): boolean => coversSession((id) => reportedSequence(peer, id), token, holdsKey);
  const live = liveReplicaPeers(context, read.key);
  // A replica in this region that is ordered after a distant replica is very slow or incomplete, and keeps its position.
  const firstFar = live.findIndex(({ region }) => region !== context.self.region);
  const nearReplicas = firstFar < 0 ? live : live.slice(0, firstFar);
  const distantReplicas = live.slice(nearReplicas.length);
  const attempt = (peer: Peer) => hedgedReadAttempt(context, peer, read);
  const briefAttempt = (peer: Peer) => ({ ...attempt(peer), hedgeDelayMs: 1.5 * (peer.rttMs ?? 0) + NEAR_WAIT_MS });
  return [
    ...nearReplicas.filter(covers).map(attempt),
    ...nearReplicas.filter((peer) => !covers(peer)).map(briefAttempt),
    ...distantReplicas.filter(covers).map(attempt),
    ...distantReplicas.filter((peer) => !covers(peer)).map(attempt),
  ];
}

/**
 * The sequence up to which the peer has reported having the writes of store `id`.
 * To stay small, a token replaces the writes that have reached every store with one entry: the pseudo-id `SETTLED`,
 * with sequence 1. Any bootstrapped peer has those writes. So for that id the result is 1 if the peer is bootstrapped.
 */
function reportedSequence(peer: Peer, id: StoreId): number {
  if (id === SETTLED) return Number(peer.isBootstrapped);
  return id === peer.storeId ? peer.sequence : (peer.claims.get(id) ?? 0);
}
