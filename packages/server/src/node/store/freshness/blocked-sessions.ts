import { MeridianError } from '@meridian/core/base/errors';
import { type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { sequenceIn } from '@meridian/core/record/causality/version-vector';
import { SETTLED, type SessionToken } from '@meridian/core/replication/quorums/session';
import type { Deadline } from '../../runtime/deadline.ts';
import type { NodeContext } from '../context.ts';

// A replica serves a session only once it has all writes that the session has seen. This file handles sessions that
// wait in vain, usually because the store that made those writes is down.

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'catalog' | 'peers' | 'self'>;

/** A session, and the stores that may have written the keys that it requests. */
export interface WaitingSession {
  readonly token: SessionToken;
  /** Whether the writes of the given store are relevant to the request. */
  readonly isRelevantStore: (store: StoreName) => boolean;
}

/** Time for an error to reach a node in another region before that node's own timeout. */
const RETURN_TRIP_MS = 500;

const NEW_SESSION_ADVICE =
  'To avoid the wait, use a new session or the consistency level "quorum", but reads may then miss these writes.';

/**
 * Returns how long a request that another node has forwarded may wait here for the writes that its session has seen.
 * If the store that made those writes is down, the wait will probably fail. It then ends early, so that the forwarding
 * node receives the cause instead of a timeout with an unknown outcome.
 */
export function sessionWaitDeadline(context: Dependencies, session: WaitingSession, deadline: Deadline): Deadline {
  if (absentWriters(context, session).length === 0) return deadline;
  // End `RETURN_TRIP_MS` early, but allow at least half of the remaining time. `subDeadline` takes a fraction of the
  // remaining time and a limit in ms. With the fraction 1, only the limit applies.
  return deadline.subDeadline(1, Math.max(deadline.leftMs / 2, deadline.leftMs - RETURN_TRIP_MS));
}

/** The error for a session whose wait has timed out. It names the stores that are down, and what an operator can do. */
export function sessionNotCovered(context: Dependencies, session: WaitingSession): MeridianError {
  const { catalog, peers } = context;
  const writers = absentWriters(context, session);
  if (writers.length === 0)
    return new MeridianError(
      'SESSION_NOT_COVERED',
      'The request timed out before any replica had received all writes that this session has seen. Try again later.',
    );
  const isRetired = (name: StoreName): boolean => catalog.layout.isRetiredAndAway(name);
  const retired = writers.filter(isRetired);
  const replicasDown = peers.unreachableStores().filter((name) => session.isRelevantStore(name) && !isRetired(name));
  const down = retired.length > 0 ? replicasDown : writers;
  const cause =
    retired.length > 0
      ? `This session depends on writes of the retired store ${retired.join(', ')}, which the other replicas must first exchange through anti-entropy repair.`
      : `This session depends on writes of the store ${down.join(', ')}, which is unreachable.`;
  const remedy =
    down.length > 0
      ? `Start ${down.join(', ')} or restore its network, or run "meridian layout retire ${down[0]}" if it is lost.`
      : 'Try again in a moment.';
  return new MeridianError('SESSION_NOT_COVERED', `${cause} ${remedy} ${NEW_SESSION_ADVICE}`, {
    stores: [...retired, ...down],
  });
}

/** The stores that are down, and made a write that the session has seen and that some live store may still lack. */
function absentWriters(
  { appliedSequences, peers, self }: Dependencies,
  { token, isRelevantStore }: WaitingSession,
): readonly StoreName[] {
  const writers = new Set<StoreName>();
  for (const [id, sequence] of token) {
    const name = storeNameOf(id);
    // `SETTLED` is no store. It is the token's entry for the writes that had already reached every store.
    if (id === SETTLED || name === self.store || peers.isStoreLive(name) || !isRelevantStore(name)) continue;
    const isLackedElsewhere = [...peers.all()].some(
      (peer) => isRelevantStore(peer.storeName) && peers.isLive(peer) && sequenceIn(peer.claims, id) < sequence,
    );
    if (isLackedElsewhere || appliedSequences.appliedSequenceOf(id) < sequence) writers.add(name);
  }
  return [...writers];
}
