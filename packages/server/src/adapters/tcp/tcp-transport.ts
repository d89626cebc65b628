import type { Socket } from 'node:net';
import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import type { WireMessage } from '@meridian/core/protocol/wire';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import type { Lane, SpokenVersions, Transport, TransportHandler, TransportNode } from '../../ports/transport.ts';
import { deriveKey } from '../system/derive-key.ts';
import { type Encryption, type PeerCertificates, PeerTls } from '../tls/peer-tls.ts';
import type { Address } from './address.ts';
import type { TcpPeer } from './dialer.ts';
import { askVersions } from './handshake/ask-versions.ts';
import { firstEncryption } from './handshake/encryption.ts';
import type { LocalHandshakeInfo } from './handshake/handshake.ts';
import { checkName, NONCE_CHARS } from './handshake/handshake-frames.ts';
import { withoutPort } from './handshake/oldest-of-busiest-address.ts';
import { Inbound } from './inbound.ts';
import { TCP_LIMITS, type TcpLimits } from './limits.ts';
import { emptyMetrics, type PeerFault, type TcpMetrics } from './metrics.ts';
import { Outbound } from './outbound.ts';
import type { ConnectionDependencies, PeerConnection } from './peer-connection.ts';
import { PeerLink } from './peer-link.ts';
import { RateLimitedLog } from './rate-limited-log.ts';
import { RelayPolicy } from './routing/relay-policy.ts';
import { Relays } from './routing/relays.ts';
import type { TransportContext } from './transport-context.ts';

export interface TcpOptions {
  readonly cluster: string;
  readonly node: NodeName;
  /** Shared by all nodes of the cluster; should have at least 128 random bits. */
  readonly secret: string | Uint8Array;
  /** Additional secrets that are accepted from other nodes. */
  readonly otherSecrets?: readonly Uint8Array[] | undefined;
  readonly listen: Address;
  /** The nodes of the cluster. If this node is listed, it is ignored. */
  readonly peers: readonly TcpPeer[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly limits?: Partial<TcpLimits>;
  /**
   * A node's region, until `setNodes` supplies it. If unset, all nodes are in one region until then. The region matters
   * because cross-region traffic is compressed.
   */
  readonly regionOf?: (node: NodeName) => RegionName | undefined;
  /** The regions whose nodes may relay connections for other nodes. Default: all. */
  readonly relayRegions?: readonly string[] | undefined;
  /** If unset, this node uses TLS only with the secret. */
  readonly certificates?: PeerCertificates | undefined;
}

export interface TcpTransport extends Transport {
  /** A snapshot of the counters, which accumulate from startup. */
  metrics(): TcpMetrics;
}

/**
 * Sends messages over TCP, in msgpack frames. Both ends prove that they know the cluster secret (`handshake.ts`).
 * Connections use TLS (`encryption.ts`).
 *
 * The *link* between two nodes has a main connection and a bulk data connection, both dialed by the node with the
 * smaller name. If the direct route fails, a third node may *relay* them, by forwarding their bytes.
 *
 * If a peer reconnects while its old connection still appears open, the new connection replaces it. But if the old one
 * is alive and belongs to another process, a second node is using the peer's name, and is rejected.
 * `start` rejects if it cannot listen on its address. Handlers must not throw.
 */
export function tcpTransport(options: TcpOptions): TcpTransport {
  return new TcpNode(options);
}

/** Maintains the links to the peers that are up. `Outbound` dials their connections, and `Inbound` accepts them. */
class TcpNode implements TcpTransport {
  readonly newestVersion = PROTOCOL_VERSION;
  readonly #options: TcpOptions;
  readonly #limits: TcpLimits;
  /** The handshake keys, derived from `secret` and `otherSecrets`. */
  readonly #key: Uint8Array;
  readonly #otherKeys: readonly Uint8Array[];
  readonly #tls: PeerTls;
  readonly #metrics = emptyMetrics();
  readonly #connectionDependencies: ConnectionDependencies;
  readonly #limitedLog: RateLimitedLog;
  /** The links to the peers that are up. */
  readonly #liveLinks = new Map<NodeName, PeerLink>();
  readonly #inbound: Inbound;
  readonly #outbound: Outbound;
  /** The connections that this node relays for other nodes. */
  readonly #relays: Relays;
  readonly #unknownCallers = new Set<NodeName>();
  readonly #peersEverUp = new Set<NodeName>();
  readonly #openConnections = new Set<PeerConnection>();
  #handler: TransportHandler | undefined;
  #isStopping = false;
  #regions: ReadonlyMap<NodeName, RegionName> = new Map();
  #oldestVersion = PROTOCOL_VERSION_MIN;

  constructor(options: TcpOptions) {
    for (const name of [options.cluster, options.node]) checkName(name);
    this.#options = options;
    this.#limits = { ...TCP_LIMITS, ...options.limits };
    this.#key = deriveKey(options.secret, 'peer handshake');
    this.#otherKeys = (options.otherSecrets ?? []).map((secret) => deriveKey(secret, 'peer handshake'));
    this.#tls = new PeerTls({
      secrets: [options.secret, ...(options.otherSecrets ?? [])],
      certificates: options.certificates,
      limits: this.#limits,
      clock: options.clock,
      log: options.log,
    });
    this.#limitedLog = new RateLimitedLog(options.log, options.clock);
    this.#connectionDependencies = {
      clock: options.clock,
      limits: this.#limits,
      metrics: this.#metrics,
      isInOtherRegion: (node) => this.#regionOf(node) !== this.#regionOf(options.node),
      owner: {
        decideAdmission: (connection, peer, decide) => this.#inbound.admit(connection, peer, decide),
        onAuthenticated: (connection, peer, version) => this.#onAuthenticated(connection, peer, version),
        onRelay: (connection, socket) => this.#relay(connection, socket),
        onTlsNeeded: (connection, encryption) => this.#outbound.dialWithTls(connection, encryption),
        onPartialMessage: (connection) => this.#handlerOf(connection)?.onPartialMessage?.(connection.peer as NodeName),
        onMessage: (connection, message) =>
          this.#handlerOf(connection)?.onMessage(connection.peer as NodeName, message),
        onTooLarge: (connection, bytes) => this.#onTooLarge(connection, bytes),
        onClosed: (connection, reason, rejection) => this.#onClosed(connection, reason, rejection),
      },
    };
    this.#relays = new Relays(this.#limits, this.#metrics);
    const context = this.#newContext();
    this.#inbound = new Inbound(context, (connection) => this.#outbound.dialerOf(connection) !== undefined);
    this.#outbound = new Outbound(context, (peer, rejection) => this.#handler?.onRejected?.(peer, rejection));
    this.#outbound.connectTo(options.peers);
  }

  #newContext(): TransportContext {
    const { node, listen, clock, random, log, relayRegions } = this.#options;
    const shared = { node, clock, limits: this.#limits, liveLinks: this.#liveLinks };
    const relayPolicy = new RelayPolicy({
      ...shared,
      relayRegions,
      regionOf: (peer) => this.#regionOf(peer),
      gradeOf: (peer) => this.#handler?.gradeOf?.(peer) ?? 0,
      hasRoom: () => this.#relays.hasRoom,
    });
    return {
      ...shared,
      listen,
      random,
      log,
      tls: this.#tls,
      relayPolicy,
      connectionDependencies: this.#connectionDependencies,
      openConnections: this.#openConnections,
      isStopping: () => this.#isStopping,
      newHandshakeInfo: (encryption) => this.#newHandshakeInfo(encryption),
      firstEncryption: () => firstEncryption(this.#tls.certificateMode),
      onRejectedEarly: (remote, fault, reason) => {
        this.#metrics.rejected[fault]++;
        this.#logRejection(remote, fault, reason);
      },
    };
  }

  async start(handler: TransportHandler): Promise<void> {
    if (this.#handler) throw new Error('Internal error: the peer transport was started twice. Please report this bug.');
    this.#handler = handler;
    await this.#inbound.listen();
    this.#outbound.start();
  }

  /** Applies a new layout. */
  setNodes(nodes: readonly TransportNode[]): void {
    this.#regions = new Map(nodes.map(({ name, region }) => [name, region]));
    this.#outbound.applyLayout(nodes);
  }

  /** A probe is a connection that only tests a route, so its traffic is not passed to the handler. */
  #handlerOf({ purpose }: PeerConnection): TransportHandler | undefined {
    return purpose?.kind === 'probe' ? undefined : this.#handler;
  }

  #regionOf(node: NodeName): RegionName {
    return this.#regions.get(node) ?? this.#options.regionOf?.(node) ?? ('' as RegionName);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    this.#outbound.stop();
    this.#relays.stop();
    const serverClosed = this.#inbound.stop();
    const open = [...this.#openConnections];
    for (const connection of open) connection.flushAndClose('this node is stopping');
    this.#handler = undefined;
    await Promise.all(open.map((connection) => connection.whenClosed()));
    await serverClosed;
  }

  send(to: NodeName, message: WireMessage, lane: Lane = 'urgent'): boolean {
    const isAccepted = this.#liveLinks.get(to)?.send(message, lane) ?? false;
    if (!isAccepted) this.#metrics.sendsRejected++;
    return isAccepted;
  }

  isUp(node: NodeName): boolean {
    return this.#liveLinks.has(node);
  }

  /** The third node that relays the connection to `node`, if it is not direct. */
  relayTo(node: NodeName): NodeName | undefined {
    return this.#liveLinks.get(node)?.via;
  }

  /** Whether `node` is reachable, but large data does not get through. */
  isFailing(node: NodeName): boolean {
    return this.#outbound.isRouteFailing(node);
  }

  takeUnknownCallers(): readonly NodeName[] {
    const callers = [...this.#unknownCallers];
    this.#unknownCallers.clear();
    return callers;
  }

  isAwaitingPeers(): boolean {
    return [...this.#outbound.dialers.values()].some(({ isAwaited }) => isAwaited);
  }

  /** Disconnects the peers that use an older protocol version, and rejects them from now on. */
  requireVersion(version: number): void {
    this.#oldestVersion = Math.max(this.#oldestVersion, version);
    for (const { main: connection } of [...this.#liveLinks.values()])
      if (connection.version < this.#oldestVersion)
        connection.close(
          `it uses protocol version ${connection.version}, but the cluster needs ${version}; upgrade that node`,
          'version',
        );
  }

  oldestVersionOf(node: NodeName): number | undefined {
    return this.#liveLinks.get(node)?.main.peerOldestVersion;
  }

  async askVersions(): Promise<ReadonlyMap<NodeName, SpokenVersions>> {
    const encryption = this.#tls.certificateMode === 'require' ? 'certificates' : 'none';
    const versionsByNode = new Map<NodeName, SpokenVersions>();
    const ask = async (address: TcpPeer): Promise<void> => {
      const versions = await askVersions(
        address,
        this.#newHandshakeInfo(encryption),
        this.#connectionDependencies,
        this.#tls,
      );
      if (versions) versionsByNode.set(address.node, versions);
    };
    await Promise.all([...this.#outbound.dialers.values()].flatMap(({ addresses }) => addresses.map(ask)));
    return versionsByNode;
  }

  bufferedBytes(node: NodeName): number {
    return this.#liveLinks.get(node)?.bufferedBytes ?? 0;
  }

  metrics(): TcpMetrics {
    return { ...this.#metrics, tlsFailures: this.#tls.port.failures, rejected: { ...this.#metrics.rejected } };
  }

  get #versions(): SpokenVersions {
    return { oldest: this.#oldestVersion, newest: this.newestVersion };
  }

  /** This node's side of a new handshake. */
  #newHandshakeInfo(encryption: Encryption): LocalHandshakeInfo {
    return {
      encryption,
      certificateMode: this.#tls.certificateMode,
      versions: this.#versions,
      cluster: this.#options.cluster,
      node: this.#options.node,
      key: this.#key,
      otherKeys: this.#otherKeys,
      nonce: this.#options.random.id(NONCE_CHARS),
      isKnownPeer: (node) => this.#outbound.dialers.has(node as NodeName),
      onUnknownCaller: (node) => this.#unknownCallers.add(node as NodeName),
      establishedPeerAddress: (node) => this.#establishedPeerAddress(node as NodeName),
    };
  }

  /**
   * Lets the handshake detect two nodes with the same name. A peer stops dialing once this node has connected to it, so
   * a later handshake under its name comes from another process. Returns the remote address of the connection that this
   * node dialed to `node`, but only once it is older than the handshake timeout, so that earlier dials have ended.
   */
  #establishedPeerAddress(node: NodeName): string | undefined {
    const sinceMs = this.#outbound.dialers.get(node)?.authenticatedAtMs ?? Number.POSITIVE_INFINITY;
    const isOld = this.#options.clock.monotonicMs() - sinceMs >= this.#limits.handshakeMs;
    return isOld ? this.#liveLinks.get(node)?.main.remote : undefined;
  }

  /** Forwards the socket of a peer that has asked this node to relay. `relayOrDestination` names the destination. */
  #relay(connection: PeerConnection, socket: Socket): void {
    this.#inbound.onHandshakeEnded(connection);
    this.#openConnections.delete(connection);
    const target = this.#outbound.dialTargetFor(connection.purpose?.relayOrDestination as NodeName);
    if (target) this.#relays.relay(socket, target.address);
    else socket.destroy();
  }

  #onAuthenticated(connection: PeerConnection, peer: NodeName, version: number): void {
    this.#inbound.onHandshakeEnded(connection);
    const { purpose } = connection;
    if (purpose?.kind === 'probe') {
      this.#inbound.replaceProbe(connection, peer, purpose);
      return;
    }
    if (purpose?.kind === 'bulk') {
      this.#liveLinks.get(peer)?.attachBulk(connection);
      return;
    }
    this.#outbound.onAuthenticated(peer);
    this.#liveLinks.get(peer)?.main.close('the peer has connected again');
    if (connection.isClosed) return;
    const link = new PeerLink(connection, this.#limits.bytesBufferedMax);
    this.#liveLinks.set(peer, link);
    this.#outbound.onUp(peer, link);
    this.#metrics.connects++;
    if (this.#peersEverUp.has(peer)) this.#metrics.reconnects++;
    this.#peersEverUp.add(peer);
    this.#options.log.info(
      { event: 'peer.up', peer, remote: connection.remote, ...(link.via && { via: link.via }) },
      'peer is up',
    );
    this.#handler?.onUp(peer, version);
  }

  #onTooLarge(connection: PeerConnection, bytes: number): void {
    const fields = { peer: connection.peer, bytes, bytesMax: this.#limits.frameBytesMax };
    this.#limitedLog.warn(
      `too large ${connection.peer}`,
      { event: 'peer.frame_too_large', ...fields },
      'a message to a peer exceeds the frame size limit and was not sent; please report this as a bug',
    );
  }

  /** `peer` is known only if this node has dialed. */
  #logRejection(remote: string, rejection: PeerFault, reason: string, peer?: NodeName): void {
    this.#limitedLog.warn(
      `${rejection} ${peer ?? withoutPort(remote)}`,
      { event: 'peer.connection_rejected', rejection, remote, ...(peer && { peer }) },
      `a peer connection was rejected: ${reason}`,
    );
  }

  /**
   * Counts and logs a closed connection, schedules the redial, and reports the peer as down if it was up. `peerFault`
   * is a code for what the peer did wrong, if anything.
   */
  #onClosed(connection: PeerConnection, reason: string, peerFault: PeerFault | undefined): void {
    this.#inbound.onHandshakeEnded(connection);
    void connection.whenClosed().then(() => this.#openConnections.delete(connection));
    if (connection.purpose?.kind === 'probe') return;
    // Set only if this node dialed the connection.
    const dialer = this.#outbound.dialerOf(connection);
    const { peer, remote } = connection;
    const link = peer && this.#liveLinks.get(peer);
    // A peer needs both connections, so the end of the bulk connection also closes the main one.
    if (peer && connection.purpose?.kind === 'bulk') {
      if (link?.bulk === connection) link.main.closeAfterGracePeriod(reason, peerFault);
      return;
    }
    // A `peerFault` is reported as a `rejection`, except in these cases:
    // - The dial was *passive*. The node with the larger name dials only to learn why its peer has not connected. If
    //   nothing is wrong, the peer ends that handshake with `wrong-direction`. If the link is up, any end is fine.
    // - A connection that this node dialed has timed out.
    const isExpectedClose =
      peerFault === 'wrong-direction' || (dialer?.isPassive === true && this.#liveLinks.has(dialer.node));
    const rejection = isExpectedClose || (dialer && peerFault === 'timeout') ? undefined : peerFault;
    if (rejection) this.#metrics.rejected[rejection]++;
    else if (peerFault === 'wrong-direction' && !dialer) this.#metrics.rejected[peerFault]++;
    const wasUp = peer !== undefined && link?.main === connection;
    if (wasUp) {
      this.#liveLinks.delete(peer);
      link.bulk?.flushAndClose(reason);
      const fields = { peer, remote, ...(rejection ? { rejection } : {}) };
      if (rejection)
        this.#options.log.warn({ event: 'peer.dropped', ...fields }, `peer is down: ${reason}; waiting to reconnect`);
      else this.#options.log.info({ event: 'peer.down', ...fields }, `peer is down: ${reason}`);
    } else if (rejection) {
      this.#logRejection(remote, rejection, reason, dialer?.node);
    } else if (dialer && !isExpectedClose && !dialer.loggedReasons.has(reason) && !this.#isStopping) {
      dialer.loggedReasons.add(reason);
      this.#options.log.info(
        { event: 'peer.unreachable', peer: dialer.node, remote },
        `peer cannot be reached: ${reason}`,
      );
    }
    // After `wrong-direction`, the peer is running and accepts this node, so its own dial is still to come.
    if (dialer && peerFault !== 'wrong-direction') dialer.isAwaited = false;
    if (dialer) this.#outbound.onClosed(dialer, reason, rejection);
    if (!wasUp) return;
    this.#outbound.onDown(peer);
    this.#handler?.onDown(peer, reason);
  }
}
