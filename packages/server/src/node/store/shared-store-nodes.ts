// Coordinates the nodes that share one store, such as a PostgreSQL database. They send each other their commits. After
// reconnecting to the database, they compare their latest transactions to detect commits that a failover has lost.
// The request for a node's latest transaction also carries the sender's PostgreSQL *timeline*, a number that tells the
// current primary from a former one.
//
// A database transaction is identified by its serial number (`version`) and a unique name (`name` or `transaction`).
// The number alone is not enough, because a database that has lost commits issues the same numbers again.

import { MeridianError } from '@meridian/core/base/errors';
import { NO_SEQUENCE, type NodeName } from '@meridian/core/base/ids';
import type { Call } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
import type { CommitNotice, TransactionRef } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { NodeContext } from './context.ts';
import { followReportedTimeline, timelineFields } from './shared-timelines.ts';

type Dependencies = Pick<NodeContext, 'appliedSequences' | 'calls' | 'clock' | 'links' | 'peers' | 'store'>;

/**
 * The timeout and the number of attempts for asking another node of this shared store for the latest
 * transaction that it knows. Both are small, because writes wait for the response.
 */
const LATEST_CALL_TIMEOUT_MS = 100;
const LATEST_CALL_ATTEMPTS_MAX = 3;

/**
 * Makes the nodes that share a store send each other their commits. Each node thus learns of a commit
 * immediately, and can replicate it to other stores and serve the sessions that wait for it. If a
 * message is lost, the node finds the commit in the database a moment later.
 */
export function shareCommits(context: Dependencies): void {
  const { shared } = context.store;
  shared?.onChange((notice) => sendCommit(context, notice));
  shared?.onReconnected(() => askForLatest(context));
}

/**
 * Asks the other nodes of this store for the latest transaction that each knows. This reveals a database that has
 * lost commits. Nodes that were never connected are skipped, so that a node can start alone.
 */
function askForLatest(context: Dependencies): Promise<readonly (TransactionRef | undefined)[]> {
  // `connectedAtMs` is -Infinity until a peer first connects.
  const everConnected = context.peers
    .nodesSharingOwnStore()
    .filter(({ connectedAtMs }) => Number.isFinite(connectedAtMs));
  return Promise.all(everConnected.map((peer) => fetchLatestTransaction(context, peer)));
}

async function fetchLatestTransaction(
  context: Dependencies,
  { node, isUp }: Peer,
): Promise<TransactionRef | undefined> {
  const { calls } = context;
  for (let attempts = 0; isUp && attempts < LATEST_CALL_ATTEMPTS_MAX; attempts++) {
    try {
      return await calls.call(node, 'latest', LATEST_CALL_TIMEOUT_MS, { kind: 'latest', ...timelineFields(context) });
    } catch {
      // Retry a few times, then continue without this node's response, because a missing node must not keep the others from writing.
    }
  }
  return undefined;
}

/**
 * Responds to another node of this shared store with the latest database transaction that this node knows.
 * @throws REPLICA_UNAVAILABLE if this node shares its store with no other
 */
export async function handleLatestTransactionCall(
  context: Dependencies,
  from: NodeName,
  call: Call<'latest'>,
): Promise<TransactionRef> {
  followReportedTimeline(context, from, call);
  const latest = context.store.shared?.latestTransaction;
  if (!latest)
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      'A peer sent a request that is only for nodes with a shared database, but this node shares its store with no other node. Check that all nodes use the same cluster file.',
    );
  return latest;
}

function sendCommit(context: Dependencies, { store, from, upTo, rows, changesState, transaction }: CommitNotice): void {
  const otherNodes = context.peers.nodesSharingOwnStore();
  if (otherNodes.length === 0) return;
  // `before` names the previous database transaction, by which the receiver detects a missed commit.
  const { version, name, before } = transaction;
  const message: Message<'committed'> = {
    kind: 'committed',
    storeId: store,
    from,
    upTo,
    rows,
    changesState,
    version,
    name,
    nameBefore: before,
  };
  for (const { node, isUp } of otherNodes) if (isUp) context.links.send(node, message);
}

/** Handles a commit that another node of this store has sent. */
export function onCommitted(
  context: Dependencies,
  { storeId: store, from, upTo, rows, changesState, version, name, nameBefore: before }: Message<'committed'>,
): void {
  const { shared } = context.store;
  if (!shared) return;
  shared.applyCommitNotice({ store, from, upTo, rows, changesState, transaction: { version, name, before } });
  if (!changesState) return;
  // Reload the store's state and wake waiting sessions. They may be waiting for claims, which can advance without any row changing.
  shared.refresh().then(
    () => context.appliedSequences.onProgress(),
    () => undefined,
  );
}

/**
 * Lets the adapter of a shared store confirm that it has missed no commit, even while the database does not respond. Passes the
 * adapter the highest sequence that the store's other nodes have reported, and the time of their oldest report.
 * Passes nothing if one of those nodes has not reported the store's current id.
 */
export function reportOthersProgress({ peers, store, clock }: Dependencies): void {
  let highestSequence = NO_SEQUENCE;
  let asOfMs = clock.monotonicMs();
  for (const { storeId, sequence, reportedAtMs } of peers.nodesSharingOwnStore()) {
    if (storeId !== store.id) return;
    if (sequence > highestSequence) highestSequence = sequence;
    asOfMs = Math.min(asOfMs, reportedAtMs);
  }
  store.shared?.recordOthersSequence(highestSequence, asOfMs);
}
