// The entry file of heartbeat/. Other directories import only this file.

import { storeNameOf } from '@meridian/core/base/ids';
import type { Message } from '@meridian/core/protocol/messages';
import type { PingReports } from '@meridian/core/protocol/ping';
import { sequenceIn } from '@meridian/core/record/causality/version-vector';
import type { MessageHandlers } from '../cluster/handlers.ts';
import type { Peer } from '../cluster/peer.ts';
import type { Gc } from '../gc/gc.ts';
import type { LayoutManager } from '../layout/layout.ts';
import type { CatalogMonitor } from '../namespaces/catalog-monitor.ts';
import type { Replication } from '../replication/replication.ts';
import type { NodeContext } from '../store/context.ts';
import { gradeFieldsForPing } from '../store/health/slow-components.ts';
import { reportOthersProgress } from '../store/shared-store-nodes.ts';
import { abandonUnusedTimeline, followReportedTimeline } from '../store/shared-timelines.ts';
import { ClaimExchange } from './claim-exchange.ts';
import { type HelloCollaborators, HelloHandler } from './hello-handler.ts';
import { learnIncompleteStores, learnLosses } from './loss-reports.ts';
import { buildOwnStateFields, type StateSources } from './own-state.ts';
import { collectReports, deliverReports, type Reporters } from './reports.ts';
import { UnansweredPings } from './unanswered-pings.ts';

type Dependencies = StateSources &
  Reporters &
  Pick<NodeContext, 'appliedSequences' | 'calls' | 'catchUp' | 'log' | 'placement'>;

interface Collaborators extends HelloCollaborators {
  readonly replication: Pick<Replication, 'identity' | 'receiver' | 'sender'>;
  readonly layout: Pick<LayoutManager, 'copiedHere'>;
  readonly catalogMonitor: Pick<CatalogMonitor, 'onPing'>;
  readonly throttle: Gc['throttle'];
}

/**
 * Tells every peer that this node is alive, and what state it is in. A connection starts with a *hello*, which has the
 * store's id, sequence and claims. After that, each tick sends a *ping*, which repeats those fields. The peer responds
 * with a *pong*, which echoes the ping's wall time, and so gives the round-trip time.
 *
 * Other subsystems piggyback on pings whatever all peers must know, such as clocks, health, quota usage and lost data.
 * This class collects those fields, and hands the received ones to their subsystems.
 */
export class Heartbeat {
  readonly messages: MessageHandlers<'hello' | 'ping' | 'pong'> = {
    hello: (hello, peer) => this.#helloHandler.onHello(peer, hello),
    ping: (ping, peer) => {
      const { replication, catalogMonitor } = this.#collaborators;
      this.#onPing(peer, ping);
      // The peer's claim on this store's writes also acknowledges them, in case the real acknowledgement was lost.
      replication.sender.onClaim(peer.node, ping.storeId, sequenceIn(peer.claims, this.#context.store.id));
      catalogMonitor.onPing(peer, ping.catalogHash);
    },
    pong: (pong, peer) => this.#onPong(peer, pong),
  };
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;
  readonly #helloHandler: HelloHandler;
  readonly #unanswered: UnansweredPings;
  readonly #claims = new ClaimExchange();
  /** Set when this node starts to shut down. Its pings then ask peers to send their requests to other nodes. */
  #isLeaving = false;
  /**
   * For each peer, the wall time in the ping that announced this node's shutdown. It identifies the pong to wait for.
   */
  readonly #shutdownPings = new Map<Peer, number>();

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
    this.#helloHandler = new HelloHandler(context, collaborators);
    this.#unanswered = new UnansweredPings(context.clock);
  }

  onUp(peer: Peer, protocol: number): void {
    this.#context.peers.recordConnection(peer, protocol);
    this.#claims.onUp(peer);
    // Make the next pings report the quota usage of all namespaces, which the peer may not know.
    this.#context.quotas.reportAllAgain();
    this.#context.log.info({ event: 'peer.connected', peer: peer.node, peerRegion: peer.region }, 'peer connected');
    this.sendHello(peer);
  }

  onDown(peer: Peer, reason: string, isStopping: boolean): void {
    peer.isUp = false;
    peer.link.onDown();
    this.#collaborators.replication.receiver.onDown(peer);
    if (!isStopping && peer.isShuttingDown)
      this.#context.log.info({ event: 'peer.stopped', peer: peer.node, peerRegion: peer.region }, 'peer stopped');
    else if (!isStopping)
      this.#context.log.warn(
        { event: 'peer.disconnected', peer: peer.node, peerRegion: peer.region, reason },
        'peer disconnected; if it does not reconnect, check that node and the network',
      );
  }

  /**
   * Whether this node may send hellos and pings to the peer. Nodes that share a database check it for a rollback by
   * comparing it with what the others report. So this node stays silent towards them until it has passed that check
   * itself (`mayReplicate`). Otherwise it could report the rolled-back state, and so confirm it.
   */
  #maySendTo(peer: Peer): boolean {
    return this.#context.status.mayReplicate || !this.#context.peers.sharesStore(peer);
  }

  sendHello(peer: Peer): void {
    if (!this.#maySendTo(peer)) return;
    const { self, store, bootstrap, appliedSequences, placement } = this.#context;
    this.#context.links.send(peer.node, {
      kind: 'hello',
      storeName: self.store,
      storeId: store.id,
      sequence: store.sequence,
      isBootstrapped: bootstrap.isBootstrapped(),
      claims: [...appliedSequences.claims()],
      httpAddress: placement.node(self.node)?.http || undefined,
    });
    // Ping at once, because the peer may need two things for its first write. One is this node's clock. The other is
    // the full list of data losses (`loss-reports.ts`), since key versions must jump ahead after a loss. Most pings
    // omit the losses that an operator has accepted, and the peer may have missed those while it was disconnected.
    this.#ping(peer, this.#buildCommonFields(this.#context.losses.known));
  }

  /**
   * Announces the shutdown, so that peers send their requests to other nodes, as they do when this node's database is
   * down. Otherwise a peer that forwards a write just before this node stops would not learn whether it was applied.
   */
  announceShutdown(): void {
    this.#isLeaving = true;
    for (const peer of this.#context.peers.all())
      if (peer.isUp && this.#maySendTo(peer)) this.#shutdownPings.set(peer, this.#ping(peer));
  }

  /**
   * Whether every connected peer has responded to the ping that announced this node's shutdown. Pongs and small
   * requests use the same priority lane, which keeps their order. So this node has then received every small request
   * that the peers sent before they knew of the shutdown.
   */
  get isShutdownAcknowledged(): boolean {
    return [...this.#shutdownPings].every(([{ node, isUp }, wallMs]) => !isUp || !this.#unanswered.has(node, wallMs));
  }

  onTick(): void {
    const { peers, calls, self } = this.#context;
    // These two calls matter only if several nodes share this store's database (docs/internals/storage.md).
    reportOthersProgress(this.#context);
    abandonUnusedTimeline(this.#context);
    const { toAll, toRegion } = collectReports(this.#context, this.#collaborators.throttle);
    const state = this.#buildCommonFields(this.#context.losses.lossesToSend());
    for (const peer of peers.all()) {
      if (peer.isUp && peers.isSilent(peer)) calls.failCallsToSilentPeer(peer.node);
      if (!peer.isUp || !this.#maySendTo(peer)) continue;
      this.#ping(peer, state, peer.region === self.region ? toRegion : toAll);
    }
  }

  /** Sends a ping, and returns its wall time, which identifies the matching pong. */
  #ping(peer: Peer, state = this.#buildCommonFields(), reports?: PingReports): number {
    const { store, bootstrap, clock, catalog } = this.#context;
    // Send this node's own clock, not the cluster's. The peers compute the cluster's clock as the median of these
    // times.
    const wallMs = Math.floor(clock.wallMs());
    this.#unanswered.add(peer.node, wallMs);
    // The claims are sent in full (`all`), or as the `changes` since an update that the peer has confirmed.
    const { number, since, all, changes } = this.#claims.updateFor(peer);
    this.#context.links.send(peer.node, {
      ...state,
      ...gradeFieldsForPing(this.#context, peer),
      ...reports,
      kind: 'ping',
      wallMs,
      storeId: store.id,
      sequence: store.sequence,
      isBootstrapped: bootstrap.isBootstrapped(),
      claims: all,
      catalogHash: catalog.fingerprint,
      isServing: !this.#isLeaving && this.#context.status.acceptsPeerWork,
      claimUpdate: { number, since, changes },
      notices: peer.notices.sent,
    });
    return wallMs;
  }

  /** Builds the fields of a ping that are the same for every peer, so that one tick computes them only once. */
  #buildCommonFields(losses = this.#context.losses.unaccepted): PingReports {
    const { appliedSequences, catalog } = this.#context;
    const { layout, repair, replication } = this.#collaborators;
    this.#claims.snapshot(appliedSequences.claims());
    return {
      ...buildOwnStateFields(this.#context, layout, losses, this.#isLeaving),
      unclaimedWrites: [...repair.unclaimedWrites.own],
      deliveredUpTo: catalog.hasRegionOfSeveralStores ? replication.sender.deliveredTo() : undefined,
    };
  }

  #onPing(peer: Peer, ping: Message<'ping'>): void {
    const { peers, appliedSequences, clusterClock } = this.#context;
    const { identity } = this.#collaborators.replication;
    const { wallMs, storeId, sequence, isBootstrapped } = ping;
    // `undefined` if the ping's claims are changes to an update that this node lacks.
    const claims = this.#claims.onPing(peer, ping);
    // Pings and pongs also renew *permits*. A permit tells the receiver of a forwarded write that the sender is still
    // waiting for the result.
    const permitRenewal = this.#context.calls.permitsOf(peer.node)?.onPing(ping);
    const confirmedClaims = this.#claims.lastApplied(peer);
    this.#context.links.send(peer.node, { kind: 'pong', wallMs, confirmedClaims, permitRenewal });
    learnLosses(this.#context, ping);
    learnIncompleteStores(this.#context, ping);
    if (!claims) return;
    deliverReports(this.#context, this.#collaborators.throttle, peer, ping);
    const isFirstPing = peer.clockAheadMs === undefined;
    clusterClock.onPing(peer, wallMs);
    if (peer.storeId !== storeId) {
      // The peer's hello was lost: its ping names a store id that this node has not received. Treat the ping
      // as the hello, since it has the same fields.
      this.#helloHandler.onHello(peer, {
        kind: 'hello',
        storeName: storeNameOf(storeId),
        storeId,
        sequence,
        isBootstrapped,
        claims: [...claims],
      });
      return;
    }
    peers.recordPing(peer, ping, claims);
    peer.hasDifferentPlacement = this.#hasDifferentPlacement(peer);
    if (this.#helloHandler.fenceIfLost(peer)) return;
    this.#context.upgrade.onPing(peer);
    // A timeline identifies the history of a shared database, and changes when a standby is promoted.
    if (peers.sharesStore(peer)) followReportedTimeline(this.#context, peer.node, ping);
    // Check whether the peer knows of writes by this store that its disk lacks, as after a rollback.
    identity.checkForLostWrites(peer);
    if (peers.sharesStore(peer)) reportOthersProgress(this.#context);
    peers.updateCaughtUpTimes(peer, appliedSequences.appliedSequenceOf);
    // Wake the requests whose session token can now be served, and check whether this store has caught up after an
    // outage.
    appliedSequences.onProgress();
    this.#context.catchUp.onProgress();
    // After a start, writes wait until enough peers have reported what they have seen of this store. This ping may
    // complete those reports. The argument is true only for the very first hello, which can prolong the wait.
    if (isFirstPing) identity.onFirstHello(false);
  }

  /** Call this when this node has adopted another layout. */
  compareLayouts(): void {
    for (const peer of this.#context.peers.all()) peer.hasDifferentPlacement = this.#hasDifferentPlacement(peer);
  }

  /** Whether the peer has another first layout. After an online change, the epochs are compared instead. */
  #hasDifferentPlacement({ layout, layoutProgress }: Peer): boolean {
    const { catalog, layoutFingerprint } = this.#context;
    const isFirstLayout = catalog.layout.epoch === 0 && layoutProgress.epoch === 0;
    return isFirstLayout && layout !== undefined && layout.fingerprint !== layoutFingerprint();
  }

  #onPong(peer: Peer, pong: Message<'pong'>): void {
    this.#claims.onPong(peer, pong);
    this.#context.calls.permitsOf(peer.node)?.onPong(pong);
    const rttMs = this.#unanswered.onPong(peer.node, pong.wallMs);
    if (rttMs !== undefined) this.#context.peers.recordRoundTrip(peer, rttMs);
  }
}
