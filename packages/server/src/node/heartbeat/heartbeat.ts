import { type NodeName, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { rollbackMarks } from '@meridian/core/cluster/definitions/loss';
import {
  type AnnouncedLayout,
  announcedAlerts,
  EXTRA,
  type Extras,
  extraOf,
  PROBLEM_LENGTH_MAX,
  PROBLEMS_MAX,
  reportedNamespaces,
  reportedUsage,
  toldBrake,
  toldLosses,
  toldMarks,
  withExtras,
} from '@meridian/core/protocol/extra-fields';
import { GREETING, type Greeting, PING, type Ping, PONG, type Pong } from '@meridian/core/protocol/messages';
import { vectorEntries } from '@meridian/core/protocol/vector-entries';
import type { Peer } from '../cluster/peer.ts';
import { troubledLinks } from '../cluster/troubled-links.ts';
import type { WriterBrake } from '../gc/writer-brake.ts';
import { copiedHere } from '../layout/rebalance/copied-data.ts';
import { inBackground } from '../runtime/timing.ts';
import type { NodeContext } from '../store/context.ts';
import type { StoreIdentity } from '../store/identity.ts';
import { layoutProgress } from '../store/layout-notes.ts';
import { problemsOf } from '../store/problems.ts';
import { notedPromise } from '../store/promise-note.ts';
import { lacksFormerData } from '../store/readiness.ts';
import { reportOthersProgress } from '../store/shared-store-nodes.ts';
import { gradesFor } from '../store/slow-parts.ts';
import { ClaimExchange } from './claim-exchange.ts';

/** How many unanswered pings are remembered for each peer: those of ten seconds. */
const PINGS_UNANSWERED_MAX = 20;

export interface HeartbeatEvents {
  /** Called when a peer's handshake has named its store, so that this store can subscribe to its changes. */
  onGreeted(peer: Peer): void;
  /** Called when a peer's store has a new id, because its disk was lost or was older than its peers remembered. */
  onStoreReplaced(peer: Peer, formerId: StoreId): void;
}

/**
 * Exchanges greetings (the handshake on a new connection) and periodic pings with every peer. They carry a node's store id and
 * replication progress, prove that it is alive, and measure round trips.
 */
export class Heartbeat {
  readonly #context: NodeContext;
  readonly #identity: StoreIdentity;
  readonly #brake: WriterBrake;
  readonly #events: HeartbeatEvents;
  readonly #claims = new ClaimExchange();
  /**
   * For each node, its unanswered pings: a map from the wall time in the ping to the monotonic time of sending. There can be several,
   * because a round trip may take longer than the interval between pings.
   */
  readonly #pingsSent = new Map<NodeName, Map<number, number>>();
  readonly #misplaced = new Set<NodeName>();
  /** Set when this node begins to shut down. Its pings then ask peers to send their requests to other nodes. */
  #isLeaving = false;
  /** For each peer, the wall time in the ping that announced this node's shutdown. It identifies the pong to wait for. */
  readonly #farewells = new Map<Peer, number>();

  constructor(context: NodeContext, identity: StoreIdentity, brake: WriterBrake, events: HeartbeatEvents) {
    this.#context = context;
    this.#identity = identity;
    this.#brake = brake;
    this.#events = events;
  }

  onUp(peer: Peer, protocol: number): void {
    this.#context.peers.cameUp(peer, protocol);
    this.#claims.onUp(peer);
    this.#context.quotas.reportAllAgain();
    this.#context.log.info({ peer: peer.node, peerRegion: peer.region }, 'peer connected');
    this.greet(peer);
  }

  onDown(peer: Peer, reason: string, isStopping: boolean): void {
    peer.isUp = false;
    peer.link.onDown();
    if (!isStopping) this.#context.log.warn({ peer: peer.node, peerRegion: peer.region, reason }, 'peer disconnected');
  }

  /**
   * Whether this node may greet and ping the peer. Nodes that share this node's database get neither until this node has verified that the
   * database lost no writes. Before that, its report would prove nothing: it would only repeat what the database says, even after a loss.
   */
  #mayTell(peer: Peer): boolean {
    return this.#context.status.mayReplicate || !this.#context.peers.sharesStore(peer);
  }

  greet(peer: Peer): void {
    if (!this.#mayTell(peer)) return;
    const { self, store, bootstrap, coverage } = this.#context;
    const claims = vectorEntries(coverage.claims());
    this.#context.links.send(peer.node, [
      GREETING,
      self.store,
      store.id,
      store.sequence,
      bootstrap.isBootstrapped(),
      claims,
    ]);
    // Ping at once, without waiting for the next tick. Only a ping carries this node's clock, which the peer may need for its first
    // write. It names accepted losses too, so that a node that has missed an acceptance gives out no versions before it has learned of it.
    this.#ping(peer, this.#state(this.#context.losses.known));
  }

  onGreeting(peer: Peer, greeting: Greeting): void {
    const { peers } = this.#context;
    if (greeting[1] !== peer.storeName) {
      this.#reportMisplaced(peer, greeting);
      return;
    }
    const isFirst = !peers.isAnyGreeted;
    const formerId = peers.greeted(peer, greeting) ?? this.#formerIdOf(peer);
    if (this.#shutOutIfLost(peer)) return;
    this.#identity.compareWith(peer);
    if (!peers.sharesStore(peer)) {
      this.#events.onGreeted(peer);
      if (formerId !== undefined) this.#events.onStoreReplaced(peer, formerId);
    }
    this.#identity.onMet(isFirst);
  }

  #shutOutIfLost(peer: Peer): boolean {
    const { losses } = this.#context;
    peer.isShutOut = losses.isOwnDiskShutOut || losses.shutsOut(peer.storeId);
    return peer.isShutOut;
  }

  #reportMisplaced({ node, storeName }: Peer, greeting: Greeting): void {
    if (this.#misplaced.has(node)) return;
    this.#misplaced.add(node);
    const figures = { peer: node, theirs: greeting[1], ours: storeName };
    this.#context.log.error(figures, 'a peer uses another store than the cluster file of this node says');
  }

  /** If the peer's store has a new id, returns the former id under which this store replicated from it. */
  #formerIdOf(peer: Peer): StoreId | undefined {
    const { positions } = this.#context.store;
    if (peer.storeId === undefined || positions.has(peer.storeId)) return undefined;
    return [...positions.keys()].find((id) => storeNameOf(id) === peer.storeName);
  }

  /**
   * Announces the shutdown, so that peers send their requests to other nodes, as they do when this node's database is down. Otherwise a
   * peer that forwards a write just before this node stops would not learn whether it was applied.
   */
  leave(): void {
    this.#isLeaving = true;
    for (const peer of this.#context.peers.all())
      if (peer.isUp && this.#mayTell(peer)) this.#farewells.set(peer, this.#ping(peer));
  }

  /**
   * Whether every connected peer has answered the ping that announced this node's shutdown. Urgent messages arrive in order, so this node has
   * then received every small request that the peers sent before they knew of the shutdown.
   */
  get hasLeft(): boolean {
    return [...this.#farewells].every(([{ node, isUp }, wallMs]) => !isUp || !this.#pingsSent.get(node)?.has(wallMs));
  }

  onTick(): void {
    const { peers, calls, requestLimits, quotas, self, alertNews } = this.#context;
    reportOthersProgress(this.#context);
    const usage = requestLimits?.report();
    const namespaces = quotas.report();
    const alerts = alertNews?.tell();
    const brake = this.#brake.report();
    const toAll: Extras = [
      ...(brake ? [[EXTRA.brake, brake] as const] : []),
      ...(namespaces.length === 0 ? [] : [[EXTRA.namespaceBytes, namespaces] as const]),
      ...(alerts ? [[EXTRA.alerts, alerts] as const] : []),
    ];
    const state = this.#state(this.#context.losses.news());
    for (const peer of peers.all()) {
      if (peer.isUp && peers.isSilent(peer)) calls.giveUp(peer.node);
      if (!peer.isUp || !this.#mayTell(peer)) continue;
      this.#ping(peer, state, usage && peer.region === self.region ? [...toAll, [EXTRA.usage, usage]] : toAll);
    }
  }

  /** Sends a ping, and returns the wall time in it, which identifies its pong. */
  #ping(peer: Peer, state = this.#state(), more: Extras = []): number {
    const { store, bootstrap, clock, catalog } = this.#context;
    // Send this node's own clock, not the cluster's. The peers compute the cluster's clock as the median of these times.
    const wallMs = Math.floor(clock.wallMs());
    this.#notePing(peer.node, wallMs);
    const { number, since, all, changes } = this.#claims.updateFor(peer);
    const ping: Ping = [
      PING,
      wallMs,
      store.id,
      store.sequence,
      bootstrap.isBootstrapped(),
      all,
      catalog.fingerprint,
      !this.#isLeaving && this.#context.status.isStoreOffered,
    ];
    this.#context.links.send(
      peer.node,
      withExtras(ping, [
        [EXTRA.claims, [number, since, changes]],
        ...(peer.notices.sent === 0 ? [] : [[EXTRA.notices, peer.notices.sent] as const]),
        ...state,
        ...gradesFor(this.#context, peer),
        ...more,
      ]),
    );
    return wallMs;
  }

  /** Builds the fields of a ping that are the same for every peer, so that one tick computes them only once. */
  #state(losses = this.#context.losses.open): Extras {
    this.#claims.take(this.#context.coverage.claims());
    const { upgrade, peers, layoutFingerprint, catalog, store, self, bootstrap } = this.#context;
    const isBackWithNewDisk = catalog.layout.isWithout(self.store) && bootstrap.isNeverBootstrapped;
    const layout: AnnouncedLayout = [layoutFingerprint, peers.unreachableStores()];
    const { state } = this.#context.status;
    const problems = problemsOf(this.#context)
      .slice(0, PROBLEMS_MAX)
      .map((problem) => problem.slice(0, PROBLEM_LENGTH_MAX));
    const { records, registers } = this.#context.unstreamed();
    const troubled = troubledLinks(this.#context);
    const lost = losses.map(({ stores, namespaces, mark, placedBy, shutOut = [] }) => [
      stores,
      namespaces,
      mark,
      placedBy,
      shutOut,
    ]);
    const marks = rollbackMarks(losses);
    const { rollback } = bootstrap;
    const always: Extras = [
      [EXTRA.monotonic, Math.floor(this.#context.clock.monotonicMs())],
      [EXTRA.versions, upgrade.announced()],
      [EXTRA.neededByAll, upgrade.neededByAll],
      [EXTRA.promise, notedPromise(store).pastMs],
      [EXTRA.layout, layout],
      ...(state === 'serving' ? [] : [[EXTRA.state, state] as const]),
      ...(problems.length === 0 ? [] : [[EXTRA.problems, problems] as const]),
      ...(troubled.length === 0 ? [] : [[EXTRA.troubledLinks, troubled] as const]),
      ...(peers.hasUntold ? [[EXTRA.untold, true] as const] : []),
      ...(records || registers ? [[EXTRA.unstreamed, [records, registers]] as const] : []),
      ...(this.#isLeaving && this.#context.status.isStoreOffered ? [[EXTRA.isLeaving, true] as const] : []),
      ...(lacksFormerData(this.#context) ? [[EXTRA.lacksFormerData, true] as const] : []),
      ...(lost.length === 0 ? [] : [[EXTRA.losses, lost] as const]),
      ...(marks.length === 0 ? [] : [[EXTRA.rollbackMarks, marks] as const]),
      ...(rollback ? [[EXTRA.rollback, rollback] as const] : []),
      ...(isBackWithNewDisk ? [[EXTRA.neverBootstrapped, true] as const] : []),
    ];
    if (catalog.layout.epoch === 0) return always;
    const { epoch, isDone } = layoutProgress(store, catalog.layout.epoch);
    const progress: Extras = [...always, [EXTRA.epoch, [epoch, isDone]]];
    if (!catalog.layout.isChanging) return progress;
    const { keys, bytes } = copiedHere(this.#context);
    return [...progress, [EXTRA.copied, [keys, bytes]]];
  }

  #notePing(node: NodeName, wallMs: number): void {
    let sent = this.#pingsSent.get(node);
    if (!sent) {
      sent = new Map();
      this.#pingsSent.set(node, sent);
    }
    // Pings are identified by their wall time, which can repeat after the clock was set back. The later ping then replaces the earlier.
    sent.delete(wallMs);
    sent.set(wallMs, this.#context.clock.monotonicMs());
    for (const earliest of sent.keys()) {
      if (sent.size <= PINGS_UNANSWERED_MAX) break;
      sent.delete(earliest);
    }
  }

  onPing(peer: Peer, ping: Ping): void {
    const { peers, coverage, clusterClock, requestLimits, quotas, alertNews } = this.#context;
    const claims = this.#claims.onPing(peer, ping);
    const renewal = this.#context.calls.permitsOf(peer.node)?.onPing(ping) ?? [];
    this.#context.links.send(
      peer.node,
      withExtras<Pong>([PONG, ping[1]], [...this.#claims.confirmation(peer), ...renewal]),
    );
    this.#learnLosses(ping);
    if (!claims) return;
    const usage = requestLimits && extraOf(ping, EXTRA.usage, reportedUsage);
    if (usage) requestLimits.onReport(usage);
    const namespaces = extraOf(ping, EXTRA.namespaceBytes, reportedNamespaces);
    if (namespaces) quotas.onReport(peer.node, namespaces);
    const alerts = alertNews && extraOf(ping, EXTRA.alerts, announcedAlerts);
    if (alerts) alertNews.onTold(peer.node, alerts);
    const brake = extraOf(ping, EXTRA.brake, toldBrake);
    if (brake) this.#brake.onReport(peer.node, brake);
    const isFirst = peer.clockAheadMs === undefined;
    clusterClock.onPing(peer, ping[1]);
    if (peer.storeId !== ping[2]) {
      // The peer's greeting was lost, because its ping names a store id that this node has not been told. Use the ping as the greeting,
      // since it has the same fields.
      this.onGreeting(peer, [GREETING, storeNameOf(ping[2]), ping[2], ping[3], ping[4], vectorEntries(claims)]);
      return;
    }
    peers.pinged(peer, ping, claims);
    peer.placesOtherwise = this.#placesOtherwise(peer);
    if (this.#shutOutIfLost(peer)) return;
    this.#context.upgrade.onPing(peer);
    this.#identity.compareWith(peer);
    if (peers.sharesStore(peer)) reportOthersProgress(this.#context);
    peers.refresh(peer, coverage.appliedOf);
    coverage.onProgress();
    this.#context.absence.onProgress();
    if (isFirst) this.#identity.onMet(false);
  }

  #learnLosses(ping: Ping): void {
    const { losses, log } = this.#context;
    const told = extraOf(ping, EXTRA.losses, toldLosses);
    if (!told) return;
    const marks = extraOf(ping, EXTRA.rollbackMarks, toldMarks) ?? [];
    const lost = told.map(([stores, namespaces, mark, placedBy, shutOut]) => ({
      stores,
      namespaces,
      mark,
      placedBy,
      shutOut,
      isRollback: marks.includes(mark),
    }));
    inBackground(log, 'noting a loss', losses.learn(lost));
  }

  #placesOtherwise({ layout, progress }: Peer): boolean {
    const { catalog, layoutFingerprint } = this.#context;
    const areFilesInUse = catalog.layout.epoch === 0 && progress.epoch === 0;
    return areFilesInUse && layout !== undefined && layout.file !== layoutFingerprint;
  }

  onPong(peer: Peer, pong: Pong): void {
    this.#claims.onPong(peer, pong);
    this.#context.calls.permitsOf(peer.node)?.onPong(pong);
    // A pong echoes the wall time of the ping that it answers.
    const wallMs = pong[1];
    const sent = this.#pingsSent.get(peer.node);
    const sentAtMs = sent?.get(wallMs);
    if (!sent || sentAtMs === undefined) return;
    for (const earlier of sent.keys()) {
      sent.delete(earlier);
      if (earlier === wallMs) break;
    }
    this.#context.peers.measured(peer, this.#context.clock.monotonicMs() - sentAtMs);
  }
}
