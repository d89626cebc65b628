import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import type { LayoutRegion } from '@meridian/core/cluster/placement/layout';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { CancelTimer, WallClock } from '../ports/clock.ts';
import type { TokenExpiry } from '../ports/machine.ts';
import type { StoreCommit } from '../ports/store.ts';
import { untilFirstContact } from './access/first-contact.ts';
import { ClusterGate } from './cluster/cluster-gate.ts';
import { VersionGate } from './cluster/version-gate.ts';
import type { Demand } from './kv/demand.ts';
import type { BackgroundTask } from './runtime/background-task.ts';
import { Job } from './runtime/job.ts';
import { PING_MS } from './runtime/limits.ts';
import { inBackground } from './runtime/timing.ts';
import type { JobStatus } from './service/jobs.ts';
import type { VotingOption } from './service/layout.ts';
import type { RequestOptions } from './service/request.ts';
import type { RequestLimits } from './service/request-limits.ts';
import type { Service, ServiceAccess } from './service/service.ts';
import { stalenessMs } from './store/freshness/staleness.ts';
import { findSlowComponents } from './store/health/slow-components.ts';
import { rejectEmptyDatabase } from './store/identity/empty-database.ts';
import { rejectDatabaseThatLosesDefinitions } from './store/identity/lost-definitions.ts';
import { shareCommits } from './store/shared-store-nodes.ts';
import { backgroundTasks } from './wiring/background-tasks.ts';
import { connectComponents, type NodeComponents } from './wiring/connect-components.ts';
import type { NodeOptions } from './wiring/node-options.ts';

/**
 * One node of the cluster. It starts its components, drives their periodic work, and stops them.
 * Call the service only after `start` has resolved. Call `stop` once, when no request is running.
 */
export class MeridianNode {
  readonly #options: NodeOptions;
  readonly #components: NodeComponents;
  /** The service without access control. Front ends must get their service from `access`. */
  readonly service: NodeComponents['service'];
  /** Gives a front end the service for a client, with that client's permissions checked on every call. */
  readonly access: ServiceAccess;
  /** The rate limits on clients. `undefined` if none are configured. */
  readonly requestLimits: RequestLimits | undefined;
  readonly #tasks: readonly BackgroundTask[];
  /** Wraps the transport, and keeps out the nodes of other clusters. */
  readonly #clusterGate: ClusterGate;
  #cancelTick: CancelTimer = () => {};

  constructor(givenOptions: NodeOptions) {
    this.#clusterGate = new ClusterGate(givenOptions.transport);
    // The version gate waits for a peer's ping, which the peer may send only once the cluster gate has sent an origin.
    const options = { ...givenOptions, transport: new VersionGate(this.#clusterGate, givenOptions.log) };
    const components = connectComponents(options, this.#jobs);
    this.#clusterGate.setMembership(components.context.membership);
    options.store.restrictCache?.((key, region) => components.context.catalog.mayStoreIn(key, region));
    this.#options = options;
    this.#components = components;
    this.service = components.service;
    this.access = components.access;
    this.requestLimits = components.context.requestLimits;
    this.#tasks = backgroundTasks(components);
  }

  async start(): Promise<void> {
    const { store, clock } = this.#options;
    const { closedAccess, context, layout, purge } = this.#components;
    const { catalog, lifecycle } = context;
    catalog.listen({
      onLayoutChange: (running) => {
        layout.switchToPhase(running);
        closedAccess?.setApiTokensAndRoles(catalog.access);
      },
      onFirstLayout: ({ regions }) => layout.first.adopt(regions),
      onPlacementChange: (namespace) => this.#onPlacementChange(namespace),
      onDrop: (id) => {
        context.storeChunks.onDrop(id);
        if (lifecycle.isStarted) purge.schedule(id);
      },
      onAccessChange: (definition) => closedAccess?.setApiTokensAndRoles(definition),
    });
    // Both of these listen for commits: the first to keep the digests and sizes of the store's key ranges current. They
    // start before the catalog is read, because another node that shares this store may commit meanwhile.
    context.storeChunks.start();
    store.onCommit(this.#onCommit);
    await catalog.load(store);
    layout.first.start();
    if (store.shared) await rejectEmptyDatabase(context, this.#clusterGate);
    await this.#finishStart();
    this.#cancelTick = clock.timer(PING_MS, () => this.#tick());
  }

  async #finishStart(): Promise<void> {
    const { store, clock } = this.#options;
    const { context, replication, layout, repair, peerMessages } = this.#components;
    const { identity, sender } = replication;
    const { bootstrap, lifecycle } = context;
    // A shared database can lose commits, as in a failover to a lagging standby. The store then takes a new id and
    // bootstraps again. `seen` is its sequence before the loss, and `true` says that the loss needs no further proof.
    store.shared?.onRegressed((seen) => identity.takeNewIdIfBehind(seen, true));
    rejectDatabaseThatLosesDefinitions(context);
    // Notify the other nodes of a shared database of this node's commits.
    shareCommits(context);
    await context.upgrade.start();
    identity.start();
    await repair.corruptStore.beginBootstrap();
    // Commits keep their order, so this reaches the disk before any client's write.
    inBackground(context.log, 'recording the layout', layout.first.save());
    await bootstrap.start();
    // Before its first contact with the cluster, a new store may accept writes into a namespace that the cluster has
    // replaced. `EarlyWrites` later finds and moves them by the store id that is saved here. Startup need not wait: a
    // store that cannot save the id accepts no client writes either, and a background job tries again.
    inBackground(context.log, 'recording that the store is new', this.#components.earlyWrites.recordWriter());
    inBackground(
      context.log,
      'recording that the repaired store needs a new backup',
      repair.forceFullBackupIfRepaired(),
    );
    if (lifecycle.isStopping) return;
    lifecycle.startedAtMs = clock.monotonicMs();
    await context.links.open(peerMessages, (node) => sender.onLinkHasRoom(node));
    lifecycle.isStarted = true;
    for (const task of this.#tasks) task.start?.();
  }

  /** Await this after `start`, before clients are let in. It takes a few seconds at most. */
  untilFirstContact(): Promise<void> {
    return untilFirstContact(this.#components.context, (timeoutMs) => this.service.access.refresh(timeoutMs));
  }

  /** When the access tokens expire. Empty if access control is off. */
  tokenExpiries(): readonly TokenExpiry[] {
    return this.#components.closedAccess?.tokenExpiries() ?? [];
  }

  operationsByNamespace(): ReturnType<Demand['byNamespace']> {
    return this.#components.kv.demand.byNamespace();
  }

  /** Makes the node report that it is not ready. It keeps serving until `stop`. */
  drain(): void {
    this.#components.context.lifecycle.isDraining = true;
  }

  /** Whether clients should move to another node, because this one is stopping or leaving the cluster. */
  readonly isDraining = (): boolean =>
    this.#components.context.lifecycle.isDraining || this.#components.context.status.isLeaving;

  /** Whether clients that reconnect would reach another node, because this one has been departing for a while. */
  readonly shedsConnections = (): boolean => this.#components.watches.departure.isNoticed;

  /** Sends the last durable writes to the peers, then closes the connections and the store. */
  async stop(): Promise<void> {
    this.drain();
    const { context, replication, heartbeat } = this.#components;
    context.lifecycle.isStopping = true;
    // Fail the writes that are still waiting for the store's id to be verified.
    replication.identity.stop();
    // Ask the peers to send new requests elsewhere. Requests in flight still get a response.
    heartbeat.announceShutdown();
    for (const task of this.#tasks.toReversed()) {
      const stopping = task.stop?.();
      // A needless `await` would let other work run while the node is half stopped.
      if (stopping) await stopping;
    }
    this.#cancelTick();
    await context.links.close();
    // A failure is harmless: the next start recomputes the digests by scanning the store.
    await context.storeChunks.saveDigests().catch(() => undefined);
    await this.#options.store.close();
  }

  readonly #onCommit = (commit: StoreCommit): void => {
    const { context, replication, strong } = this.#components;
    const { rows } = commit;
    context.catalog.onRows(rows);
    context.localStore.replacedRows.onCommit(rows);
    replication.sender.onCommit(strong.onCommit(commit));
    context.appliedSequences.onProgress();
    this.#components.watches.onCommit(commit);
  };

  /** Bootstraps the store again, since it may have gained keys, and then requests all replication streams again. */
  #onPlacementChange(namespace: Namespace): void {
    const { context, replication } = this.#components;
    if (!context.lifecycle.isStarted) return;
    const bootstrapStart = context.bootstrap
      .restart(`the placement of ${namespace.name} has changed`)
      .then(() => replication.receiver.followAllAgain());
    inBackground(context.log, 'bootstrapping', bootstrapStart);
  }

  readonly #jobs = (): readonly JobStatus[] =>
    this.#tasks
      .flatMap((task) => (task instanceof Job ? task.status() : []))
      .sort((a, b) => (a.name < b.name ? -1 : 1));

  #tick(): void {
    this.#cancelTick = this.#options.clock.timer(PING_MS, () => this.#tick());
    this.#clusterGate.onTick();
    if (this.#components.context.lifecycle.isStarted) for (const task of this.#tasks) task.onTick?.();
  }

  /** For the simulator: changes the layout while the cluster runs, without the checks of `LayoutRequests.change`. */
  applyLayout(
    regions: readonly LayoutRegion[],
    version: number,
    options: RequestOptions & VotingOption,
  ): Promise<LayoutDefinition> {
    return this.#components.layout.changes.apply(regions, version, options);
  }

  /** The clock by which values expire. */
  get clusterClock(): WallClock {
    return this.#components.context.clusterClock;
  }

  /**
   * The service without status or permission checks, through which components call each other. Only for tests that
   * observe those calls.
   */
  get unguardedService(): Service {
    return this.#components.unguarded;
  }

  get regionNames(): readonly string[] {
    return this.#components.context.placement.layout.regions.map(({ name }) => name);
  }

  /** Whether the store has all its data. A new store first copies the data from the other replicas. */
  get isBootstrapped(): boolean {
    return this.#components.context.bootstrap.isBootstrapped();
  }

  /**
   * Whether this node is disconnected from the rest of its region. Front ends then close their
   * connections, so that a load balancer can move the clients.
   */
  readonly isCutOff = (): boolean => this.#components.context.catchUp.isCutOff;

  get layoutProgress(): ReturnType<NodeComponents['layout']['changes']['progress']> {
    return this.#components.layout.changes.progress();
  }

  /** Metrics for monitoring and for the simulator. */
  metrics() {
    const { context, replication, strong, gc, backups, service } = this.#components;
    const isMember = service.status.isMember();
    return {
      ...context.metrics,
      compressedBytes: context.valueCompressor.byteTotals,
      sender: replication.sender.metrics(),
      receiver: replication.receiver.metrics(),
      callsPending: context.calls.pendingCount,
      stalenessMs: stalenessMs(context),
      isMember,
      // Peers reject the connections of a node that is outside the layout, so they would wrongly appear to be down.
      peers: isMember ? service.status.peersHealth() : [],
      sequence: this.#options.store.sequence,
      // Paxos values that this store has accepted, and does not know to be chosen.
      unsettled: strong.unfinishedProposals.count,
      // Rows that still hold a transaction's intent or proof of commit.
      rowsWithMarkers: strong.markerSweep.count,
      jobs: this.#jobs,
      removal: gc.collector.metrics(),
      watch: this.#components.watches.metrics(),
      channels: this.#components.channels.metrics(),
      backups: backups.checks.health(),
      lateBackups: backups.checks.lateTargets(),
      namespacesWithoutBackup: backups.checks.uncoveredNamespaces(),
      version: this.#options.version,
      ofStore: () => service.status.storeMetrics(),
      isFilled: this.isBootstrapped,
      layout: this.layoutProgress,
      namespaces: service.status.namespaces(),
      quotas: context.quotas.usage(),
      // The read leases that this node holds, per namespace that serves strong reads locally.
      leases: context.catalog
        .all()
        .flatMap(({ id, name, localReads }) =>
          localReads ? { name, held: strong.heldLeases.unexpiredIn(id).length } : [],
        ),
      isWritable: context.status.isStoreWorking,
      slow: findSlowComponents(context),
      isCorrupt: context.status.isCorrupt,
      // Whether rows have vanished from this store.
      isIncomplete: context.incompleteStores.includesThisStore,
      // Data losses that no operator has accepted yet.
      openLosses: context.losses.unaccepted.length,
      clockAheadMs: context.clusterClock.localClockSkewMs(),
      requestsRejected: context.requestLimits?.rejected,
    };
  }
}
