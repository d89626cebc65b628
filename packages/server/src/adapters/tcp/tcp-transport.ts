import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { NodeName, RegionName } from '@meridian/core/base/ids';
import { mayRelay } from '@meridian/core/cluster/placement/relays';
import type { Message } from '@meridian/core/protocol/messages';
import { PROTOCOL_VERSION, PROTOCOL_VERSION_MIN } from '@meridian/core/protocol/protocol';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import type {
  ConnectionRefusal,
  Lane,
  SpokenVersions,
  Transport,
  TransportHandler,
  TransportNode,
} from '../../ports/transport.ts';
import { deriveKey } from '../system/derive-key.ts';
import type { PeerTls } from '../tls/peer-tls.ts';
import { type Address, splitAddress } from './address.ts';
import { Connector, type DialTarget, dial } from './connector.ts';
import { Dialer, isSameList, isSamePlace, refusalOf, type TcpPeer } from './dialer.ts';
import { askVersions } from './handshake/ask-versions.ts';
import {
  dialerHandshake,
  type HandshakeSelf,
  type HandshakeStep,
  isDialer,
  listenerHandshake,
  secondNode,
} from './handshake/handshake.ts';
import { checkName, NONCE_CHARS, type Purpose } from './handshake/handshake-frames.ts';
import { addressIn, oldestOfMost } from './handshake/oldest-of-most.ts';
import { SOCKET_OPTIONS, TCP_LIMITS, type TcpLimits } from './limits.ts';
import { emptyMetrics, type Rejection, type TcpMetrics } from './metrics.ts';
import { type ConnectionParts, PeerConnection } from './peer-connection.ts';
import { PeerLink } from './peer-link.ts';
import { RateLimitedLog } from './rate-limited-log.ts';
import { Relays } from './routing/relays.ts';
import { RouteFailover } from './routing/route-failover.ts';

export interface TcpOptions {
  readonly cluster: string;
  readonly node: NodeName;
  /** Shared by all nodes of the cluster; should have at least 128 random bits. */
  readonly secret: string | Uint8Array;
  /** Other nodes may use these too. */
  readonly otherSecrets?: readonly Uint8Array[] | undefined;
  readonly listen: Address;
  /** The nodes of the cluster. This node may be among them, and is ignored. */
  readonly peers: readonly TcpPeer[];
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly limits?: Partial<TcpLimits>;
  /** Traffic to another region is compressed. Not asked any more once `follow` has told the regions. Without it, all are in one. */
  readonly regionOf?: (node: NodeName) => RegionName | undefined;
  /** The regions whose nodes may carry connections for others. Default: all. */
  readonly relayRegions?: readonly string[] | undefined;
  /** Without it, this node neither offers nor uses TLS. */
  readonly tls?: PeerTls | undefined;
}

export interface TcpTransport extends Transport {
  /** A copy of the counters since the start. */
  metrics(): TcpMetrics;
}

/**
 * Sends messages over TCP, in frames of msgpack. Both ends prove that they know the cluster's secret (handshake.ts).
 * Without TLS, the messages are neither encrypted nor signed, so a network that others can reach needs a tunnel.
 *
 * Each pair of nodes has a main connection and one for bulk data, which the node with the smaller name makes. If a peer connects again
 * while its old connection still looks open, the new one replaces it, unless the old one is alive and belongs to another process: then a
 * second node has the name of the peer, and is refused.
 *
 * `start` rejects if it cannot listen on its address. Handlers must not throw.
 */
export function tcpTransport(options: TcpOptions): TcpTransport {
  return new TcpNode(options);
}

const SESSION_CHARS = 16;

class TcpNode implements TcpTransport {
  readonly newestVersion = PROTOCOL_VERSION;
  readonly #options: TcpOptions;
  readonly #limits: TcpLimits;
  readonly #key: Uint8Array;
  readonly #otherKeys: readonly Uint8Array[];
  readonly #metrics = emptyMetrics();
  readonly #parts: ConnectionParts;
  readonly #limitedLog: RateLimitedLog;
  readonly #dialers = new Map<NodeName, Dialer>();
  readonly #live = new Map<NodeName, PeerLink>();
  readonly #connector: Connector;
  readonly #failover: RouteFailover;
  readonly #relays: Relays;
  /** See `Purpose`. */
  readonly #session: string;
  #lastNumber = 0;
  readonly #wasUp = new Set<NodeName>();
  /** Incoming connections without a proof, oldest first. */
  readonly #unproved = new Set<PeerConnection>();
  readonly #open = new Set<PeerConnection>();
  /** The latest incoming probe of each peer and route. The end of one that has failed may never arrive here. */
  readonly #probes = new Map<string, PeerConnection>();
  #server: Server | undefined;
  #handler: TransportHandler | undefined;
  #isListening = false;
  #isStopping = false;
  /** Whether the layout has this node at another address. It may be a copy. */
  #isElsewhere = false;
  #regions: ReadonlyMap<NodeName, RegionName> = new Map();
  #oldestVersion = PROTOCOL_VERSION_MIN;

  constructor(options: TcpOptions) {
    for (const name of [options.cluster, options.node]) checkName(name);
    this.#options = options;
    this.#limits = { ...TCP_LIMITS, ...options.limits };
    this.#key = deriveKey(options.secret, 'peer handshake');
    this.#otherKeys = (options.otherSecrets ?? []).map((secret) => deriveKey(secret, 'peer handshake'));
    this.#limitedLog = new RateLimitedLog(options.log, options.clock);
    this.#parts = {
      clock: options.clock,
      limits: this.#limits,
      metrics: this.#metrics,
      isFar: (node) => this.#regionOf(node) !== this.#regionOf(options.node),
      owner: {
        onClaimed: (connection, peer, decide) => this.#claimed(connection, peer, decide),
        onProved: (connection, peer, version) => this.#proved(connection, peer, version),
        onRelay: (connection, socket) => this.#carry(connection, socket),
        onTlsNeeded: (connection) => this.#dialWithTls(connection),
        onPartialMessage: (connection) => this.#handlerOf(connection)?.onPartialMessage?.(connection.peer as NodeName),
        onMessage: (connection, message) =>
          this.#handlerOf(connection)?.onMessage(connection.peer as NodeName, message),
        onTooLarge: (connection, bytes) => this.#tooLarge(connection, bytes),
        onClosed: (connection, reason, rejection) => this.#closed(connection, reason, rejection),
      },
    };
    this.#session = options.random.id(SESSION_CHARS);
    this.#connector = new Connector(this.#parts, (isSecure) => this.#self(isSecure), options.tls);
    this.#relays = new Relays(this.#limits, this.#metrics);
    this.#failover = new RouteFailover({
      clock: options.clock,
      limits: this.#limits,
      dialers: () => this.#dialers.values(),
      linkTo: (node) => this.#live.get(node),
      relaysTo: (node) => this.#relaysTo(node),
      connect: (...attempt) => this.#connectAnew(...attempt),
      connectProbe: (...attempt) => this.#connectProbe(...attempt),
    });
    this.#connectTo(options.peers);
  }

  async start(handler: TransportHandler): Promise<void> {
    if (this.#handler) throw new Error('the transport was started before');
    this.#handler = handler;
    const { tls } = this.#options;
    const accept = (socket: Socket): void => this.#accept(socket);
    const server = createServer(SOCKET_OPTIONS, (socket) => (tls ? tls.port.take(socket) : accept(socket)));
    this.#server = server;
    tls?.port.start({ onSecure: accept, onPlain: accept });
    const { host, port } = this.#options.listen;
    await once(server.listen(port, host), 'listening');
    server.on('error', ({ code, name }: NodeJS.ErrnoException) =>
      this.#options.log.error({ code: code ?? name }, 'the server for other nodes has failed'),
    );
    this.#isListening = true;
    this.#failover.start();
    for (const dialer of this.#dialers.values()) this.#begin(dialer);
  }

  follow(nodes: readonly TransportNode[]): void {
    const places = nodes.map(({ name, peer }) => ({ node: name, ...splitAddress(peer) }));
    const own = places.filter(({ node }) => node === this.#options.node);
    this.#regions = new Map(nodes.map(({ name, region }) => [name, region]));
    this.#isElsewhere = own.length > 0 && !own.some((place) => isSamePlace(place, this.#options.listen));
    this.#connectTo(places);
  }

  #handlerOf({ purpose }: PeerConnection): TransportHandler | undefined {
    return purpose?.kind === 'probe' ? undefined : this.#handler;
  }

  #regionOf(node: NodeName): RegionName {
    return this.#regions.get(node) ?? this.#options.regionOf?.(node) ?? ('' as RegionName);
  }

  #connectTo(peers: readonly TcpPeer[]): void {
    const self = this.#options.node;
    const others = Map.groupBy(peers, ({ node }) => node);
    others.delete(self);
    for (const [node, dialer] of this.#dialers) if (!others.has(node)) this.#forget(dialer);
    for (const [node, { main }] of this.#live) if (!others.has(node)) main.finish('it is not in the layout any more');
    for (const [node, addresses] of others) {
      const dialer = this.#dialers.get(node);
      if (dialer) this.#moveTo(dialer, addresses);
      else this.#add(new Dialer(node, addresses, !isDialer(self, node)));
    }
  }

  #add(dialer: Dialer): void {
    this.#dialers.set(dialer.node, dialer);
    if (this.#isListening) this.#begin(dialer);
  }

  /** Connects at once, or gives a peer that is to connect the time for it. */
  #begin(dialer: Dialer): void {
    dialer.cancelRetry?.();
    if (!dialer.isPassive) this.#dial(dialer);
    else if (!this.#isStopping)
      dialer.cancelRetry = this.#options.clock.timer(this.#limits.passiveDialMs, () => this.#dial(dialer));
  }

  /** Its connection is not closed here, because it may still carry messages. */
  #forget(dialer: Dialer): void {
    this.#dialers.delete(dialer.node);
    this.#failover.forget(dialer);
    dialer.cancelRetry?.();
    if (dialer.provedAtMs === undefined) dialer.connection?.close('it is not in the layout any more');
  }

  #moveTo(dialer: Dialer, addresses: readonly TcpPeer[]): void {
    if (isSameList(dialer.addresses, addresses)) return;
    if (dialer.provedAtMs === undefined) dialer.connection?.close('its address has changed');
    dialer.addresses = addresses;
    dialer.failures = 0;
    // An open connection stays. After it, the new addresses are tried.
    if (dialer.connection || !this.#isListening) return;
    this.#begin(dialer);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    for (const dialer of this.#dialers.values()) dialer.cancelRetry?.();
    for (const part of [this.#failover, this.#connector, this.#relays]) part.stop();
    const server = this.#server;
    const serverClosed = server?.listening ? new Promise((done) => server.close(done)) : undefined;
    this.#options.tls?.port.closeUnfinished();
    const open = [...this.#open];
    for (const connection of open) connection.finish('this node is stopping');
    this.#handler = undefined;
    await Promise.all(open.map((connection) => connection.closed()));
    await serverClosed;
  }

  send(to: NodeName, message: Message, lane: Lane = 'urgent'): boolean {
    const isTaken = this.#live.get(to)?.send(message, lane) ?? false;
    if (!isTaken) this.#metrics.sendsRefused++;
    return isTaken;
  }

  isUp(node: NodeName): boolean {
    return this.#live.has(node);
  }

  detourTo(node: NodeName): NodeName | undefined {
    return this.#live.get(node)?.via;
  }

  isFailing(node: NodeName): boolean {
    const dialer = this.#dialers.get(node);
    return dialer !== undefined && this.#failover.isFailing(dialer);
  }

  requireVersion(version: number): void {
    this.#oldestVersion = Math.max(this.#oldestVersion, version);
    for (const { main: connection } of [...this.#live.values()])
      if (connection.version < this.#oldestVersion)
        connection.close(`it uses protocol version ${connection.version}, but the cluster needs ${version}`, 'version');
  }

  async askVersions(): Promise<ReadonlyMap<NodeName, SpokenVersions>> {
    const tls = this.#options.tls?.mode === 'require' ? this.#options.tls : undefined;
    const told = new Map<NodeName, SpokenVersions>();
    const ask = async (address: TcpPeer): Promise<void> => {
      const versions = await askVersions(address, this.#self(tls !== undefined), this.#parts, tls);
      if (versions) told.set(address.node, versions);
    };
    await Promise.all([...this.#dialers.values()].flatMap(({ addresses }) => addresses.map(ask)));
    return told;
  }

  bufferedBytes(node: NodeName): number {
    return this.#live.get(node)?.bufferedBytes ?? 0;
  }

  metrics(): TcpMetrics {
    return { ...this.#metrics, rejected: { ...this.#metrics.rejected } };
  }

  #self(isSecure: boolean): HandshakeSelf {
    return {
      tls: isSecure ? 'used' : (this.#options.tls?.mode ?? 'off'),
      versions: { oldest: this.#oldestVersion, newest: this.newestVersion },
      cluster: this.#options.cluster,
      node: this.#options.node,
      key: this.#key,
      otherKeys: this.#otherKeys,
      nonce: this.#options.random.id(NONCE_CHARS),
      isKnown: (node) => this.#dialers.has(node as NodeName),
      connectedAt: (node) => this.#connectedAt(node as NodeName),
    };
  }

  #connectedAt(node: NodeName): string | undefined {
    const sinceMs = this.#dialers.get(node)?.provedAtMs ?? Number.POSITIVE_INFINITY;
    const isOld = this.#options.clock.monotonicMs() - sinceMs >= this.#limits.handshakeMs;
    return isOld ? this.#live.get(node)?.main.remote : undefined;
  }

  #accept(socket: Socket): void {
    const remote = `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`;
    const connection = new PeerConnection(
      socket,
      remote,
      listenerHandshake(this.#self(socket instanceof TLSSocket)),
      this.#parts,
    );
    this.#open.add(connection);
    this.#unproved.add(connection);
    if (this.#isStopping) connection.finish('this node is stopping');
    const { unprovedMax } = this.#limits;
    if (this.#unproved.size <= unprovedMax) return;
    oldestOfMost(this.#unproved)?.close(`more than ${unprovedMax} connections have not proved themselves`, 'crowded');
  }

  #dial(dialer: Dialer): void {
    if (this.#isStopping || this.#live.has(dialer.node) || (dialer.isPassive && dialer.connection)) return;
    if (dialer.isMoving) {
      dialer.cancelRetry = this.#options.clock.timer(this.#limits.backoffMinMs, () => this.#dial(dialer));
      return;
    }
    const { tls } = this.#options;
    const usesTls = tls !== undefined && (tls.mode === 'require' || dialer.offersTls);
    dialer.offersTls = false;
    const handshake = dialerHandshake(this.#self(usesTls), dialer.node, { purpose: this.#nextMain(undefined) });
    dialer.connection = dial(dialer.addresses[0] as TcpPeer, handshake, this.#parts, usesTls ? tls : undefined);
    dialer.provedAtMs = undefined;
    this.#open.add(dialer.connection);
  }

  #nextMain(via: NodeName | undefined): Purpose {
    return { kind: 'main', session: this.#session, number: ++this.#lastNumber, other: via ?? '' };
  }

  /** Where a further connection to the node goes. `undefined` if it has left the layout. */
  #stopAt(node: NodeName): DialTarget | undefined {
    const address = this.#dialers.get(node)?.addresses[0];
    return address && { address, usesTls: this.#live.get(node)?.main.isSecure ?? false };
  }

  #connectAnew(dialer: Dialer, via: NodeName | undefined, isNeeded: () => boolean, onEnd: () => void): void {
    this.#connector.connect({
      ...(this.#stopAt(dialer.node) as DialTarget),
      relay: via && this.#stopAt(via),
      intent: { purpose: this.#nextMain(via), mayProve: isNeeded },
      onFailed: onEnd,
      onProved: (connection, version) => {
        onEnd();
        this.#open.add(connection);
        if (this.#dialers.get(dialer.node) !== dialer || this.#isOutdated(connection, dialer.node)) {
          connection.close('it is not needed any more');
          return;
        }
        dialer.connection?.close('it is replaced by a new one');
        dialer.cancelRetry?.();
        dialer.connection = connection;
        this.#proved(connection, dialer.node, version);
      },
    });
  }

  #connectProbe(peer: NodeName, via: NodeName | undefined, onEnd: (connection?: PeerConnection) => void): void {
    const purpose = { kind: 'probe', session: this.#session, number: 0, other: via ?? '' } as const;
    this.#connector.connect({
      ...(this.#stopAt(peer) as DialTarget),
      relay: via && this.#stopAt(via),
      intent: { purpose },
      onFailed: () => onEnd(),
      onProved: (connection) => {
        this.#open.add(connection);
        onEnd(connection);
      },
    });
  }

  #connectBulk(peer: NodeName, link: PeerLink, purpose: Purpose): void {
    const [stop, relay] = [this.#stopAt(peer), link.via && this.#stopAt(link.via)];
    const onFailed = (reason: string): void => link.main.close(`its connection for bulk data has failed: ${reason}`);
    if (!stop) return;
    this.#connector.connect({
      ...stop,
      relay,
      intent: { purpose: { ...purpose, kind: 'bulk' }, mayProve: () => !link.main.isClosed },
      onFailed,
      onProved: (connection) => {
        this.#open.add(connection);
        if (link.main.isClosed) connection.close('its main connection has ended');
        else link.attach(connection);
      },
    });
  }

  /** The nodes that may carry a connection to this one. Those of a third region come first: the others likely share the link that is down. */
  #relaysTo(node: NodeName): readonly NodeName[] {
    const ends = [this.#regionOf(this.#options.node), this.#regionOf(node)] as const;
    const isAtEnd = (relay: NodeName): number => Number(ends.includes(this.#regionOf(relay)));
    const gradeOf = (relay: NodeName): number => this.#handler?.gradeOf?.(relay) ?? 0;
    return [...this.#live.keys()]
      .filter((relay) => relay !== node && this.#isDirect(relay) && this.#mayRelay(relay, node))
      .sort((one, other) => gradeOf(one) - gradeOf(other) || isAtEnd(one) - isAtEnd(other));
  }

  /** Whether the node has just been heard on a direct connection, so that this one can be a leg of a detour. */
  #isDirect(node: NodeName): boolean {
    const link = this.#live.get(node);
    if (!link || link.via) return false;
    const { isAwaitingData, heardAtMs } = link.main;
    return !isAwaitingData || this.#options.clock.monotonicMs() - heardAtMs < this.#limits.redialMs;
  }

  #mayCarry(from: NodeName, to: NodeName): boolean {
    return this.#relays.hasRoom && this.#isDirect(to) && this.#mayRelay(this.#options.node, from, to);
  }

  /** Both ends and the relay check this, so the strictest of their cluster files holds. */
  #mayRelay(relay: NodeName, one: NodeName, other = this.#options.node): boolean {
    return mayRelay(this.#regionOf(relay), [this.#regionOf(one), this.#regionOf(other)], this.#options.relayRegions);
  }

  #carry(connection: PeerConnection, socket: Socket): void {
    this.#unproved.delete(connection);
    this.#open.delete(connection);
    const stop = this.#stopAt(connection.purpose?.other as NodeName);
    if (stop) this.#relays.carry(socket, stop.address);
    else socket.destroy();
  }

  /** Two attempts can succeed at once. Both ends then keep the same one. */
  #isOutdated({ purpose }: PeerConnection, peer: NodeName): boolean {
    const present = this.#live.get(peer)?.main.purpose;
    return purpose !== undefined && present?.session === purpose.session && present.number > purpose.number;
  }

  /** Connects again at once, because the peer can use TLS. */
  #dialWithTls(connection: PeerConnection): void {
    const dialer = this.#dialerOf(connection);
    if (!dialer) return;
    dialer.connection = undefined;
    dialer.offersTls = true;
    connection.close('it is replaced by one with TLS');
    this.#dial(dialer);
  }

  /** A node that has restarted or moved may have left a dead connection behind. One that is alive belongs to another node. */
  #claimed(connection: PeerConnection, peer: NodeName, decide: (refusal?: HandshakeStep) => void): void {
    const { purpose } = connection;
    const link = this.#live.get(peer);
    const former = link?.main;
    const isOfFormer = purpose !== undefined && purpose.session === former?.purpose?.session;
    const isRouteAllowed = (): boolean => !purpose?.other || this.#mayRelay(purpose.other as NodeName, peer);
    const isWanted = {
      main: () => !this.#isOutdated(connection, peer) && isRouteAllowed(),
      probe: () => (!former || isOfFormer) && isRouteAllowed(),
      bulk: () => link?.awaits(purpose as Purpose),
      relay: () => this.#mayCarry(peer, purpose?.other as NodeName),
    }[purpose?.kind ?? 'main']();
    if (!isWanted) connection.close('it is not wanted');
    else if (!former || isOfFormer || purpose?.kind === 'relay' || this.#dialerOf(connection)) decide();
    else
      former.askForLife((isAlive) => {
        if (connection.isClosed) return;
        if (isAlive) decide(secondNode(this.#self(false), peer, former.remote));
        else {
          former.close('the peer has connected again');
          this.#claimed(connection, peer, decide);
        }
      });
  }

  #proved(connection: PeerConnection, peer: NodeName, version: number): void {
    this.#unproved.delete(connection);
    const { purpose } = connection;
    if (purpose?.kind === 'probe') {
      const route = `${peer} ${purpose.other}`;
      this.#probes.get(route)?.close('the next probe has begun');
      this.#probes.set(route, connection);
      return;
    }
    if (purpose?.kind === 'bulk') {
      this.#live.get(peer)?.attach(connection);
      return;
    }
    const dialer = this.#dialers.get(peer);
    if (dialer) {
      if (!dialer.isPassive) dialer.provedAtMs = this.#options.clock.monotonicMs();
      dialer.secondSinceMs = undefined;
      this.#noteRefusal(dialer, undefined);
      dialer.loggedReasons.clear();
    }
    this.#live.get(peer)?.main.close('the peer has connected again');
    if (connection.isClosed) return;
    const link = new PeerLink(connection, this.#limits.bytesBufferedMax);
    this.#live.set(peer, link);
    if (purpose?.session === this.#session) this.#connectBulk(peer, link, purpose);
    this.#metrics.connects++;
    if (this.#wasUp.has(peer)) this.#metrics.reconnects++;
    this.#wasUp.add(peer);
    this.#options.log.info({ peer, remote: connection.remote, ...(link.via && { via: link.via }) }, 'peer is up');
    this.#handler?.onUp(peer, version);
  }

  #tooLarge(connection: PeerConnection, bytes: number): void {
    const fields = { peer: connection.peer, bytes, bytesMax: this.#limits.frameBytesMax };
    this.#limitedLog.warn(
      `too large ${connection.peer}`,
      fields,
      'a message was not sent, because it is larger than a frame may be',
    );
  }

  #closed(connection: PeerConnection, reason: string, blamed: Rejection | undefined): void {
    this.#unproved.delete(connection);
    void connection.closed().then(() => this.#open.delete(connection));
    if (connection.purpose?.kind === 'probe') return;
    const dialer = this.#dialerOf(connection);
    const { peer, remote } = connection;
    const link = peer && this.#live.get(peer);
    if (peer && connection.purpose?.kind === 'bulk') {
      if (link?.bulk === connection) link.main.finishSoon(reason, blamed);
      return;
    }
    // A passive dial that ends for its direction has found nothing wrong. Nor is a timeout of a connection that this node made the peer's fault.
    const isFine = blamed === 'wrong-direction' || (dialer?.isPassive === true && this.#live.has(dialer.node));
    const rejection = isFine || (dialer && blamed === 'timeout') ? undefined : blamed;
    if (rejection) this.#metrics.rejected[rejection]++;
    else if (blamed === 'wrong-direction' && !dialer) this.#metrics.rejected[blamed]++;
    const wasUp = peer !== undefined && link?.main === connection;
    if (wasUp) {
      this.#live.delete(peer);
      link.bulk?.finish(reason);
      const fields = { peer, remote, ...(rejection ? { rejection } : {}) };
      if (rejection) this.#options.log.warn(fields, `peer is down: ${reason}`);
      else this.#options.log.info(fields, `peer is down: ${reason}`);
    } else if (rejection) {
      const party = dialer?.node ?? addressIn(remote);
      this.#limitedLog.warn(
        `${rejection} ${party}`,
        { rejection, remote, ...(dialer ? { peer: dialer.node } : {}) },
        `refused a peer connection: ${reason}`,
      );
    } else if (dialer && !isFine && !dialer.loggedReasons.has(reason) && !this.#isStopping) {
      dialer.loggedReasons.add(reason);
      this.#options.log.info({ peer: dialer.node, remote }, `peer cannot be reached: ${reason}`);
    }
    if (dialer) {
      const isSecond = rejection === 'second-node';
      dialer.secondSinceMs = isSecond ? (dialer.secondSinceMs ?? this.#options.clock.monotonicMs()) : undefined;
      this.#noteRefusal(dialer, rejection && refusalOf(rejection, reason));
      this.#retry(dialer);
    }
    if (!wasUp) return;
    const known = this.#dialers.get(peer);
    if (known?.isPassive) this.#begin(known);
    this.#handler?.onDown(peer, reason);
  }

  #noteRefusal(dialer: Dialer, refusal: ConnectionRefusal | undefined): void {
    if (refusal?.reason === dialer.refusal) return;
    dialer.refusal = refusal?.reason;
    this.#handler?.onRefused?.(dialer.node, refusal);
  }

  #retry(dialer: Dialer): void {
    const { clock, random } = this.#options;
    dialer.connection = undefined;
    if (this.#isStopping || this.#isCopy(dialer)) return;
    const pauseMs = dialer.nextPauseMs(clock.monotonicMs(), this.#limits, random);
    dialer.cancelRetry?.();
    dialer.cancelRetry = clock.timer(pauseMs, () => this.#dial(dialer));
  }

  /** If it went on, it would take the place of the real node as soon as that one restarts. */
  #isCopy({ node, secondSinceMs = Number.POSITIVE_INFINITY }: Dialer): boolean {
    const isSecond = this.#options.clock.monotonicMs() - secondSinceMs >= this.#limits.secondMs;
    if (!isSecond || !this.#isElsewhere) return false;
    this.#options.log.error(
      { peer: node },
      'another node of this name runs at the address in the layout, so this one does not connect to the peer any more. To open a copy of a store, give it a cluster file with another cluster name and secret',
    );
    return true;
  }

  #dialerOf(connection: PeerConnection): Dialer | undefined {
    return [...this.#dialers.values()].find((dialer) => dialer.connection === connection);
  }
}
