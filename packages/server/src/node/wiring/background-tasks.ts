import type { NodeName } from '@meridian/core/base/ids';
import { PauseMonitor } from '../cluster/pause-monitor.ts';
import { FLOW } from '../links/traffic.ts';
import type { BackgroundTask } from '../runtime/background-task.ts';
import { Deadline } from '../runtime/deadline.ts';
import { SUSPECT_MS } from '../runtime/limits.ts';
import { sleep } from '../runtime/timing.ts';
import { gradeComponents } from '../store/health/slow-components.ts';
import { warningLog } from '../store/health/warnings.ts';
import type { NodeComponents } from './connect-components.ts';

/** How long a stopping node waits for its peers to receive its last writes and replies, and to redirect their requests. */
const FLUSH_MS = 1_000;

/**
 * All that a node does in the background, in the order in which it starts and ticks. It stops in the opposite order.
 *
 * Work that takes time and can fail is a `Job`, which operators see by its name. Most other entries only look at the clock, send
 * messages, or have something to set up or close. Four kinds of work do more, and still are not jobs:
 *
 * - Replication streams (`sender`, `receiver`) move with each commit and acknowledgement, and never finish. Each peer has its own window
 *   and lag, so one backoff for all would let a broken link delay the others.
 * - `identity` follows the handshakes of peers and its own timeouts, while writes wait for it. It must start before the links open, and
 *   stop before all tasks, so `MeridianNode` does both.
 * - `upgrade` must have loaded the store's version before the links open. Then it follows the versions that peers report. It waits for the
 *   operator, so it has no backlog to alert on.
 * - Read leases (`heldLeases`, `grants`) last only a few ticks, so a backoff would let them expire. A failed renewal leaves no work
 *   undone, because reads then ask a majority.
 *
 * Work that a single request, message or start leaves behind has no entry. Examples are read repair, the notices of a transaction, the
 * tuning of concurrency under load, and the writes of store metadata that go through `inBackground`.
 *
 * The rest of the process has its own timers, because the node sees it only through ports, or not at all. `serve/assemble-node.ts` builds it:
 *
 * - `adapters/leveldb/` flushes memtables, compacts, builds its filter of keys, verifies its files, and watches its directory.
 * - `adapters/shared-store/` polls for the commits of other nodes, and `adapters/postgres/` completes its table of dead rows, inspects
 *   the server's setup and closes idle sessions.
 * - `adapters/redis/` and `adapters/cache/` reconnect to the cache, probe it, and update its entries.
 * - `adapters/tcp/` dials peers, notices stalled connections, and tries relays.
 * - `adapters/tls/` rereads certificates, and `adapters/jwt/` fetches the keys of issuers.
 * - `adapters/otlp/` sends spans, and `adapters/lua/` ends idle threads.
 * - `observability/` keeps the last hour's history, checks and sends alerts, and retries writes of the log.
 * - `admission/` notices pauses of the process, and `http/` and `redis/` watch their connections.
 */
export function backgroundTasks(components: NodeComponents): readonly BackgroundTask[] {
  const { context, strong, replication, layout, repair, gc, purge, backups } = components;
  const { catalog, bootstrap, upgrade, requestLimits } = context;
  const purgeDropped = (): void => {
    for (const id of catalog.dropped()) purge.add(id);
  };
  return [
    // The disk.
    { start: purgeDropped }, // Resumes the purges that a stop has interrupted.
    purge.job, // Deletes the rows of dropped namespaces.
    layout.tasks.leftoverBytes, // Erases data that has left the region from the files.

    // The health of this node and its peers.
    context.sleeps, // Notices that the machine has slept.
    { start: () => context.sleeps.listen((ms) => onWake(components, ms)) }, // Tells the parts that must act on it.
    context.peers, // Notices pauses of this process, so that it does not blame its peers for them.
    context.links, // Keeps the bulk lanes moving.
    context.catchUp, // Notices that this node is cut off, or has caught up.
    new PauseMonitor(context.clock, context.peers.own.processor), // Notices a starved processor.
    { onTick: () => gradeComponents(context) }, // Grades the disk and the links.
    components.catalogMonitor, // Rereads the namespaces after the process was suspended.
    components.writeProbe.job, // Makes test writes to a store that fails or is slow.
    repair.tasks.corruptFiles, // Recovers from damaged files.
    warningLog(context), // Reports a risky setup of the database.
    context.splitStore, // Notices that the nodes of this store use different databases.
    components.clockMonitor, // Reports a wrong clock.
    { onTick: () => upgrade.onTick() }, // Follows a rolling upgrade.
    ...(requestLimits ? [requestLimits] : []), // Keeps the books of the rate limits.

    // What the nodes agree on.
    components.service.drops.job, // Ends the retention of dropped namespaces.
    components.defaultNamespace, // Withholds the namespace `default` until its placement is decided.
    components.defaultNamespace.job, // Defines the namespace `default` of a new cluster.
    layout.tasks.agreement, // Proposes the layout of the cluster file.
    layout.tasks.clusterId, // Gives the cluster its id.
    layout.tasks.storeReturn, // Brings this store back after it was retired.
    layout.tasks.news, // Sends the layout to nodes that are behind.
    layout.tasks.connections, // Disconnects from nodes that have left.
    layout.tasks.rebalancing, // Rebalances: does this store's share of a layout change.
    layout.tasks.phases, // Begins the next phase of a layout change.

    // Replication.
    { onTick: () => replication.identity.onTick() }, // Writes the metadata by which an older copy of a disk is detected.
    components.heartbeat, // Pings the peers with this node's reports, and gives up calls to silent ones.
    gc.tasks.claimReports, // Notes how far the other stores have merged.
    gc.tasks.expiryPromises, // Promises the other stores not to prolong expired values, so that they can be removed.
    replication.sender, // Streams this store's changes to the others.
    replication.receiver, // Merges their streams, and asks again for those that have stopped.
    bootstrap.job, // Ends the bootstrap once enough stores have been read.
    context.emptyStart, // Notes that an empty store has met its cluster.
    components.earlyWrites.job, // Carries over what a new store has acknowledged before that.
    context.calls, // Forgets answers that have been sent.
    context.appliedSequences, // At the stop, ends the waits for the writes of a session.

    // Strong namespaces.
    strong.tasks.chosenFlags, // Writes to the disk which values are chosen.
    strong.tasks.notices, // Tells the other replicas which values are chosen.
    strong.tasks.proposals, // Finishes the proposals of proposers that have died.
    strong.tasks.proposalSearch, // Searches the store for such proposals.
    strong.tasks.markerSweep, // Cleans up after transactions whose coordinator has died.
    components.access, // At the stop, ends the fetching of issuers' keys, and flushes the log of refusals.
    strong.tasks.grants, // Ends the read leases that this store has granted.
    strong.tasks.leaseLists, // Forgets which leases a silent node has asked for.

    // Tasks stop from the bottom of this list up. The tasks below stop before this flush, because they would begin new work. The tasks
    // above stop after it, because they send the last writes and replies.
    { stop: () => flush(components) },

    // Clients.
    strong.tasks.waits, // At the stop, ends the waits for locks and for turns on busy keys.
    components.watches, // Feeds watchers, tells them of progress, and compares watched strong namespaces with a majority.
    components.channels, // Ends subscriptions that this node can no longer serve.
    strong.tasks.heldLeases, // Renews this node's read leases.

    // Upkeep of the store.
    repair.tasks.comparisons, // Repairs: compares this store with the others.
    repair.tasks.retirements, // Begins those comparisons as soon as a store is retired.
    repair.tasks.corruptRecords, // Replaces damaged records from other replicas.
    repair.tasks.scannedSizes, // Saves the scanned sizes for the next start.
    repair.tasks.scan, // Scans changed chunks for their digests and sizes.
    gc.tasks.removal, // Removes deleted and expired keys.
    gc.tasks.erasure, // Carries out `meridian erase`.
    { start: () => backups.onStart(), stop: () => backups.stop() }, // At the stop, copies the last writes.
    ...backups.jobs, // For each target: copies new writes, renews the full copy, and prunes.
  ];
}

/** Most parts ask `Sleeps` when they judge an age. These keep a verdict, or cannot ask. */
function onWake({ context, closedAccess }: NodeComponents, sleptMs: number): void {
  context.clusterClock.onWake();
  context.store.shared?.onWake();
  if (sleptMs <= SUSPECT_MS) return;
  context.catchUp.onMissed();
  closedAccess?.onWake();
}

async function flush({ context, replication, strong, heartbeat }: NodeComponents): Promise<void> {
  const { clock, calls, links, peers, store } = context;
  const [{ sender }, { chosenFlags }] = [replication, strong];
  const deadline = new Deadline(clock, FLUSH_MS);
  chosenFlags.hurry();
  // The end of the main connection could overtake what is still on its way in the bulk lane.
  const hasUndeliveredData = (node: NodeName): boolean =>
    links.queuedBytes(node) > 0 ||
    links.isSending(node, FLOW.answers) ||
    links.isSending(node, FLOW.channels) ||
    (sender.lagMs(node) ?? 0) > 0;
  const isAwaited = (): boolean =>
    !heartbeat.hasLeft ||
    calls.isWorking ||
    links.isArrivingFromAny(FLOW.requests) ||
    chosenFlags.count > 0 ||
    [...peers.all()].some(({ node }) => links.isUp(node) && hasUndeliveredData(node));
  // A session may name any write of this store, and waits for the claim about it even at followers that hold none of the last writes.
  // The sequence also rises with merged writes, so it is followed only while this node may still write.
  for (let last = store.sequence; !deadline.isOver; await sleep(clock, 10)) {
    const isBusy = isAwaited();
    if (isBusy) last = store.sequence;
    if (sender.sendClaims(last) && !isBusy) return;
  }
}
