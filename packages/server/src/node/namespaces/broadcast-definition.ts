import { type ErrorCode, MeridianError } from '@meridian/core/base/errors';
import type { Peer } from '../cluster/peer.ts';
import type { Deadline, RunningRequest } from '../runtime/deadline.ts';
import { sleep } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import type { RowToMerge } from '../store/rows/merge-rows.ts';
import { sendRows } from '../store/rows/send-rows.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'clock' | 'peers'>;

/**
 * The maximum wait for a node to confirm a new definition. After it the node is treated as unreachable
 * even if it still sends pings, so that one broken disk cannot block all changes. It is longer than the silence after
 * which a peer counts as disconnected (`PEER_TIMEOUT_MS`), so a node that really is unreachable is detected by then.
 */
const CONFIRM_MS_MAX = 3_000;
/** The timeout of one attempt, in addition to two round trips. */
const ATTEMPT_MS = 500;
const RETRY_AFTER_MS = 50;
/**
 * The errors after which a definition need not be sent again. A node uses a definition even if its store could not save it. A node that is
 * shutting down takes no more requests, and reads the definitions from a quorum when it starts again.
 */
const NO_RETRY_NEEDED: ReadonlySet<ErrorCode> = new Set(['STORE_FULL', 'STORE_UNAVAILABLE', 'SHUTTING_DOWN']);

/**
 * Sends a new definition (`row`), such as a namespace's settings, to all other nodes, and resolves when every connected
 * node has it. Only then may the change be acknowledged: with the old definition, a node would give new values the old
 * TTL, write into a dropped namespace, or accept a revoked token. Unreachable nodes read the definitions from a
 * majority when they reconnect (`CatalogMonitor`).
 * @throws OUTCOME_UNKNOWN if the request times out first
 */
export async function broadcastDefinition(
  context: Dependencies,
  row: RowToMerge,
  request: RunningRequest,
): Promise<void> {
  // Allow all of the request's remaining time (a share of 1), but at most `CONFIRM_MS_MAX`.
  const deadline = request.deadline.subDeadline(1, CONFIRM_MS_MAX);
  const others = [...context.peers.all()];
  const confirmed = await Promise.all(
    others.map((peer) => sendToNode(context, peer, row, request.requestId, deadline)),
  );
  const unconfirmed = others.filter((_peer, at) => !confirmed[at]);
  // A node that was given the full `CONFIRM_MS_MAX` counts as unreachable. Fail only if the request allowed less time.
  if (unconfirmed.length === 0 || deadline.timeoutMs >= CONFIRM_MS_MAX) return;
  const regions = [...new Set(unconfirmed.map(({ region }) => region))];
  throw new MeridianError(
    'OUTCOME_UNKNOWN',
    `The change was made, but ${regions.join(', ')} did not confirm it in time and may use the old settings for a moment. Send the request again with a longer timeout.`,
    { regions },
  );
}

/** Sends the row to one node, with retries. Resolves to `true` once the node has it or is unreachable, and to `false` at the deadline. */
async function sendToNode(
  { peers, calls, clock }: Dependencies,
  peer: Peer,
  row: RowToMerge,
  requestId: string,
  deadline: Deadline,
): Promise<boolean> {
  while (peers.isResponding(peer)) {
    const { leftMs } = deadline;
    if (leftMs === 0) return false;
    const timeoutMs = Math.min(leftMs, ATTEMPT_MS + 2 * (peer.rttMs ?? 0));
    try {
      await sendRows(calls, peer.node, [row], { requestId, timeoutMs, level: 'eventual' });
      return true;
    } catch (error) {
      if (error instanceof MeridianError && NO_RETRY_NEEDED.has(error.code)) return true;
      await sleep(clock, Math.min(RETRY_AFTER_MS, leftMs));
    }
  }
  return true;
}
