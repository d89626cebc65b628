import type { NodeName } from '@meridian/core/base/ids';
import { PauseMonitor } from '../cluster/pause-monitor.ts';
import { FLOW } from '../links/traffic.ts';
import type { BackgroundTask } from '../runtime/background-task.ts';
import { Deadline } from '../runtime/deadline.ts';
import { PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import { sleep } from '../runtime/timing.ts';
import { gradeComponents } from '../store/health/slow-components.ts';
import { createWarningLogTask } from '../store/health/warnings.ts';
import { MismatchReport } from '../store/losses/mismatch-report.ts';
import type { NodeComponents } from './connect-components.ts';

/**
 * How long a stopping node waits for its peers to receive its last writes and replies, and to redirect their requests.
 */
const FLUSH_MS = 1_000;

/**
 * All of a node's background tasks. They start and tick in this order, and stop in reverse order.
 *
 * Work that takes time and can fail is a `Job`: it is retried with backoff, and operators see it by name. Most other
 * entries only check the clock, send messages, or have something to set up or close. Four tasks can be slow or fail,
 * but do not fit a `Job`:
 * - Replication streams (`sender`, `receiver`) never finish. Each peer has its own window and lag, and a shared backoff
 *   would let one broken link delay the others.
 * - `identity` checks that the disk was not rolled back, while writes wait. Peer handshakes and its own timeouts drive
 *   it. It must start before the links open and stop before all tasks, so `MeridianNode` starts and stops it.
 * - `upgrade` must load the store's version before the links open, and then tracks the peers' versions. It waits for
 *   the operator, so it has no backlog to alert on.
 * - Read leases (`heldLeases`, `grants`) last only a few ticks, so a backoff would let them expire. A failed renewal
 *   leaves no work undone, because reads then query a majority.
 *
 * One-off work that follows a request, a message or the startup is not listed, such as read repair. Nor are the timers
 * outside `node/`, whose owners `serve/assemble-node.ts` builds:
 * - `adapters/leveldb/` flushes memtables, compacts, builds its key filter, and checks its files and directory.
 * - `adapters/shared-store/` polls for other nodes' commits.
 * - `adapters/postgres/` completes its table of dead rows, inspects the server's settings and closes idle sessions.
 * - `adapters/redis/` and `adapters/cache/` reconnect to the cache, probe it, and update its entries.
 * - `adapters/tcp/` dials peers, detects stalled connections, and tries relays.
 * - `adapters/tls/` reloads certificates, and `adapters/jwt/` fetches issuer keys.
 * - `adapters/otlp/` exports spans, and `adapters/lua/` ends idle threads.
 * - `observability/` keeps the last hour's history, evaluates and sends alerts, and retries log writes.
 * - `admission/` detects process pauses, and `http/` and `redis/` monitor their connections.
 */
export function backgroundTasks(components: NodeComponents): readonly BackgroundTask[] {
  const { context, strong, replication, layout, repair, gc, purge, backups } = components;
  const { catalog, bootstrap, upgrade, requestLimits } = context;
  const purgeDropped = (): void => {
    for (const id of catalog.droppedNamespaceIds()) purge.schedule(id);
  };
  return [
    // The disk.
    { start: purgeDropped }, // Resumes purges that a shutdown interrupted.
    purge.job, // Deletes the rows of dropped namespaces.
    layout.tasks.leftoverBytes, // Compacts the store's files, to erase data that has moved out of the region.

    // The health of this node and its peers.
    context.sleeps, // Detects that the machine was suspended.
    { start: () => context.sleeps.listen((ms) => onWake(components, ms)) }, // Reacts to such a suspension.
    context.peers, // Detects pauses of this process, so that they are not blamed on peers.
    context.links, // Drives flow control in the lanes for bulk data, such as replication, and measures traffic.
    context.catchUp, // Detects that this node is cut off, or has caught up.
    new PauseMonitor(context.clock, context.peers.ownHealth.processor), // Detects CPU starvation.
    { onTick: () => gradeComponents(context) }, // Grades the disk and the links.
    components.catalogMonitor, // Rereads the namespaces after the process was suspended.
    components.writeProbe.job, // Sends test writes to a failing or slow store.
    repair.tasks.corruptFiles, // Recovers from corrupt files.
    createWarningLogTask(context), // Reports a risky database configuration.
    context.splitStore, // Detects that nodes which should share this store use different databases.
    new MismatchReport(context), // Reports a table of records that was emptied or restored alone.
    components.clockMonitor, // Reports clock skew.
    { onTick: () => upgrade.onTick() }, // Tracks a rolling upgrade.
    ...(requestLimits ? [requestLimits] : []), // Does the accounting for rate limits.

    // State that the nodes agree on.
    components.service.drops.job, // Ends the period in which a dropped namespace can be restored.
    components.defaultNamespace, // Delays requests to the namespace `default` until its placement is decided.
    components.defaultNamespace.job, // Defines the namespace `default` of a new cluster.
    layout.tasks.first, // Saves the layout with its nodes.
    layout.tasks.agreement, // Proposes the first layout of a new cluster.
    layout.tasks.clusterId, // Assigns the cluster id.
    layout.tasks.firstVoters, // Balances the voters of a new cluster.
    layout.tasks.storeReturn, // Brings this store back after it was retired.
    layout.tasks.news, // Sends the layout to nodes that are behind.
    layout.tasks.connections, // Disconnects from nodes that have left.
    layout.tasks.departedNodes, // Connects to a node that has left and starts again, to tell it so.
    layout.tasks.rebalancing, // Does this store's share of rebalancing in a layout change.
    layout.tasks.phases, // Starts the next phase of a layout change.
    layout.tasks.oldCopies, // Erases the rows of keys that this store no longer holds.

    // Replication.
    { onTick: () => replication.identity.onTick() }, // Writes the metadata that detects a rolled-back disk.
    components.heartbeat, // Pings peers with this node's reports, and abandons calls to unresponsive peers.
    gc.tasks.claimReports, // Records how far the other stores have merged.
    gc.tasks.expiryPromises, // Promises not to extend expired TTLs, so that other stores may remove the values.
    replication.sender, // Streams this store's changes to the others.
    replication.receiver, // Merges their streams, and re-requests stalled streams.
    bootstrap.job, // Ends the bootstrap once enough stores have been read.
    context.emptyStart, // Ends an empty store's wait for its first contact with the cluster.
    components.earlyWrites.job, // Preserves the writes that a new store acknowledged before that contact.
    context.calls, // Forgets the responses to peers' calls once they have been sent.
    context.appliedSequences, // On shutdown, ends the waits of reads for the writes in their session tokens.

    // Strong namespaces.
    strong.tasks.chosenFlags, // Persists which values are chosen.
    strong.tasks.notices, // Notifies the other replicas of chosen values.
    strong.tasks.proposals, // Finishes the proposals of proposers that have died.
    strong.tasks.proposalSearch, // Searches the store for such proposals.
    strong.tasks.markerSweep, // Cleans up after transactions whose coordinator has died.
    components.access, // On shutdown, stops fetching issuer keys, and flushes the rejection log.
    strong.tasks.grants, // Ends the read leases that this store has granted.
    strong.tasks.leaseLists, // Drops the list of leases that a peer renews, once that peer is unresponsive.

    // Tasks stop from the bottom of this list up. The tasks below stop before this flush, because they would start
    // new work. The tasks above stop after it, because they send the last writes and replies.
    { stop: () => flush(components) },

    // Clients.
    strong.tasks.waits, // On shutdown, ends waits for locks and for hot key reservations.
    components.watches, // Sends events to watchers, and checks watched strong namespaces against a majority.
    components.channels, // Ends subscriptions that this node can no longer serve.
    strong.tasks.heldLeases, // Renews this node's read leases.

    // Store maintenance.
    repair.tasks.comparisons, // Anti-entropy: compares this store with the others.
    repair.tasks.lackedKeys, // Forgets which keys a store lacked, once it is repaired.
    repair.tasks.retirements, // Starts anti-entropy as soon as a store is retired.
    repair.tasks.corruptRecords, // Repairs corrupt records from other replicas.
    repair.tasks.scannedSizes, // Saves the scanned sizes for the next start.
    repair.tasks.scan, // Recomputes the digests and sizes of changed chunks (key ranges).
    gc.tasks.removal, // Removes deleted and expired keys.
    gc.tasks.erasure, // Carries out `meridian erase`.
    { start: () => backups.onStart(), stop: () => backups.stop() }, // On shutdown, backs up the last writes.
    ...backups.jobs, // For each target: copies new writes, renews the full copy, and prunes.
  ];
}

/**
 * Runs after the machine was suspended. Most components need no notification, because they consult `context.sleeps`
 * whenever they compute an age. The components below cache such results, or have no access to `context.sleeps`.
 */
function onWake({ context, closedAccess }: NodeComponents, sleptMs: number): void {
  context.clusterClock.onWake();
  context.store.shared?.onWake();
  if (sleptMs <= PEER_TIMEOUT_MS) return;
  // The peers may have considered this node down, and stopped waiting for it, so it may have missed writes.
  context.catchUp.onWritesMissed();
  // `closedAccess` is the access control. It exists only if the cluster has access rules.
  closedAccess?.onWake();
}

/** On shutdown, waits up to `FLUSH_MS` until the peers have this node's last writes, replies and claims. */
async function flush({ context, replication, strong, heartbeat }: NodeComponents): Promise<void> {
  const { clock, calls, links, peers, store } = context;
  const [{ sender }, { chosenFlags }] = [replication, strong];
  const deadline = new Deadline(clock, FLUSH_MS);
  // A strong value is replicated only once its row is flagged as chosen. Those flags are normally written with a delay.
  chosenFlags.stopDelayingWrites();
  // The bulk lane carries replication, large messages and pub/sub (`channels`). Its data must arrive first, because
  // closing the main connection could overtake it.
  const hasUndeliveredData = (node: NodeName): boolean =>
    links.queuedBytes(node) > 0 ||
    links.isSending(node, FLOW.responses) ||
    links.isSending(node, FLOW.channels) ||
    (sender.lagMs(node) ?? 0) > 0;
  const hasUnfinishedWork = (): boolean =>
    !heartbeat.isShutdownAcknowledged ||
    calls.isExecutingCall ||
    links.isArrivingFromAny(FLOW.requests) ||
    chosenFlags.count > 0 ||
    [...peers.all()].some(({ node }) => links.isUp(node) && hasUndeliveredData(node));
  // Suppose that a client's session token names this store's sequence 70. A read with that token waits at any other
  // store until that store's claim reaches 70, even if it holds none of the written keys. So every peer must get a
  // claim up to `last`, which covers this node's last write. `last` stops following the store's sequence once this node
  // is idle, because merging other stores' writes keeps raising that sequence.
  for (let last = store.sequence; !deadline.isOver; await sleep(clock, 10)) {
    const isBusy = hasUnfinishedWork();
    if (isBusy) last = store.sequence;
    if (sender.sendClaims(last) && !isBusy) return;
  }
}
