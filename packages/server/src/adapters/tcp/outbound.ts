import type { NodeName } from '@meridian/core/base/ids';
import type { ConnectionRejection, TransportNode } from '../../ports/transport.ts';
import type { Encryption } from '../tls/peer-tls.ts';
import { splitAddress } from './address.ts';
import { Connector, type DialTarget, dial } from './connector.ts';
import { Dialer, haveSameAddresses, isSameAddress, type TcpPeer, toConnectionRejection } from './dialer.ts';
import { dialerHandshake, isDialer } from './handshake/handshake.ts';
import type { ConnectionPurpose } from './handshake/handshake-frames.ts';
import type { PeerFault } from './metrics.ts';
import type { PeerConnection } from './peer-connection.ts';
import type { PeerLink } from './peer-link.ts';
import { RouteFailover } from './routing/route-failover.ts';
import type { TransportContext } from './transport-context.ts';

const PROCESS_ID_CHARS = 16;

/** Reports why the handshake with a peer fails. `undefined` clears the previous report. */
type OnRejected = (peer: NodeName, rejection: ConnectionRejection | undefined) => void;

/**
 * The dialing half of the TCP transport. Dials the peers in the layout, with one `Dialer` per peer, retries with
 * backoff, and opens the connections that a route change needs. A route is either direct, or `via` a third node that
 * relays. A *probe* is a connection that only tests a route.
 * Of two nodes, the one with the smaller name opens the *main* connection, and then a second one for *bulk* data. The
 * other node's dialer is *passive*: it dials only while the peer has not connected, to learn whether it is rejected.
 */
export class Outbound {
  readonly #context: TransportContext;
  readonly #onRejected: OnRejected;
  readonly #dialers = new Map<NodeName, Dialer>();
  /** Opens bulk connections, probes, and replacements for a main connection. */
  readonly #connector: Connector;
  /** Decides when to test a route, or to replace a main connection that has stopped working. */
  readonly #failover: RouteFailover;
  /** A random id of this process. It lets a peer tell a reconnect from a second node with the same name. */
  readonly #processId: string;
  /** Numbers the main connections. If two attempts succeed, both ends keep the one with the higher number. */
  #lastAttemptNumber = 0;
  #isListening = false;
  /** Whether the layout lists this node at another address, in which case it may be a clone of the real node. */
  #isListedAtOtherAddress = false;

  constructor(context: TransportContext, onRejected: OnRejected) {
    this.#context = context;
    this.#onRejected = onRejected;
    this.#processId = context.random.id(PROCESS_ID_CHARS);
    this.#connector = new Connector(
      context.connectionDependencies,
      (encryption) => context.newHandshakeInfo(encryption),
      context.tls,
    );
    this.#failover = new RouteFailover({
      clock: context.clock,
      limits: context.limits,
      dialers: () => this.#dialers.values(),
      linkTo: (node) => context.liveLinks.get(node),
      relaysTo: (node) => context.relayPolicy.relaysTo(node),
      connect: (...attempt) => this.#connectReplacement(...attempt),
      connectProbe: (...attempt) => this.#connectProbe(...attempt),
    });
  }

  /** Call it once the node is listening. */
  start(): void {
    this.#isListening = true;
    this.#failover.start();
    for (const dialer of this.#dialers.values()) {
      dialer.isAwaited = !this.#context.liveLinks.has(dialer.node);
      this.#startDialing(dialer);
    }
  }

  stop(): void {
    for (const dialer of this.#dialers.values()) dialer.cancelRetry?.();
    this.#failover.stop();
    this.#connector.stop();
  }

  get dialers(): ReadonlyMap<NodeName, Dialer> {
    return this.#dialers;
  }

  /** Whether the node is reachable, but large data does not get through on the current route. */
  isRouteFailing(node: NodeName): boolean {
    const dialer = this.#dialers.get(node);
    return dialer !== undefined && this.#failover.isFailing(dialer);
  }

  /** Applies a new layout. */
  applyLayout(nodes: readonly TransportNode[]): void {
    const addressesOfNodes = nodes.map(({ name, peer }) => ({ node: name, ...splitAddress(peer) }));
    const ownAddresses = addressesOfNodes.filter(({ node }) => node === this.#context.node);
    this.#isListedAtOtherAddress =
      ownAddresses.length > 0 && !ownAddresses.some((address) => isSameAddress(address, this.#context.listen));
    this.connectTo(addressesOfNodes);
  }

  /** Clears the peer's recorded failures when a main connection is authenticated, whichever side has dialed. */
  onAuthenticated(peer: NodeName): void {
    const dialer = this.#dialers.get(peer);
    if (!dialer) return;
    if (!dialer.isPassive) dialer.authenticatedAtMs = this.#context.clock.monotonicMs();
    dialer.isAwaited = false;
    dialer.duplicateNameSinceMs = undefined;
    this.#recordRejection(dialer, undefined);
    dialer.loggedReasons.clear();
  }

  /** The peer's main connection is open. If this node has dialed it, adds the bulk connection to the peer's `link`. */
  onUp(peer: NodeName, link: PeerLink): void {
    const { purpose } = link.main;
    if (purpose?.dialerProcessId === this.#processId) this.#connectBulk(peer, link, purpose);
  }

  /** Records why a dialer's connection has ended, and schedules the next attempt. */
  onClosed(dialer: Dialer, reason: string, rejection: PeerFault | undefined): void {
    const isDuplicateName = rejection === 'second-node';
    dialer.duplicateNameSinceMs = isDuplicateName
      ? (dialer.duplicateNameSinceMs ?? this.#context.clock.monotonicMs())
      : undefined;
    this.#recordRejection(dialer, rejection && toConnectionRejection(rejection, reason));
    this.#scheduleRetry(dialer);
  }

  /** The peer's main connection has closed. Only a passive dialer starts here: `onClosed` has scheduled the others. */
  onDown(peer: NodeName): void {
    const dialer = this.#dialers.get(peer);
    if (dialer?.isPassive) this.#startDialing(dialer);
  }

  /** Makes these the only peers: dials new ones, updates changed addresses, and disconnects from all others. */
  connectTo(peers: readonly TcpPeer[]): void {
    const self = this.#context.node;
    const addressesByPeer = Map.groupBy(peers, ({ node }) => node);
    addressesByPeer.delete(self);
    for (const [node, dialer] of this.#dialers) if (!addressesByPeer.has(node)) this.#forget(dialer);
    for (const [node, { main }] of this.#context.liveLinks)
      if (!addressesByPeer.has(node)) main.flushAndClose('the peer is not in the cluster layout any more');
    for (const [node, addresses] of addressesByPeer) {
      const dialer = this.#dialers.get(node);
      if (dialer) this.#updateAddresses(dialer, addresses);
      else this.#add(new Dialer(node, addresses, !isDialer(self, node)));
    }
  }

  #add(dialer: Dialer): void {
    this.#dialers.set(dialer.node, dialer);
    if (this.#isListening) this.#startDialing(dialer);
  }

  /** Dials immediately or, if the peer is the side that connects, first gives it time to do so. */
  #startDialing(dialer: Dialer): void {
    dialer.cancelRetry?.();
    if (!dialer.isPassive) this.#dial(dialer);
    else if (!this.#context.isStopping())
      dialer.cancelRetry = this.#context.clock.timer(this.#context.limits.passiveDialMs, () => this.#dial(dialer));
  }

  /** Removes a dialer. An authenticated connection is not closed here, because it may still carry messages. */
  #forget(dialer: Dialer): void {
    this.#dialers.delete(dialer.node);
    this.#failover.forget(dialer);
    dialer.cancelRetry?.();
    if (dialer.authenticatedAtMs === undefined)
      dialer.connection?.close('the peer is not in the cluster layout any more');
  }

  #updateAddresses(dialer: Dialer, addresses: readonly TcpPeer[]): void {
    if (haveSameAddresses(dialer.addresses, addresses)) return;
    if (dialer.authenticatedAtMs === undefined) dialer.connection?.close('its address has changed');
    dialer.addresses = addresses;
    dialer.failures = 0;
    // An open connection is kept. The new addresses are tried after it ends.
    if (dialer.connection || !this.#isListening) return;
    this.#startDialing(dialer);
  }

  #dial(dialer: Dialer, encryption = this.#context.firstEncryption()): void {
    if (
      this.#context.isStopping() ||
      this.#context.liveLinks.has(dialer.node) ||
      (dialer.isPassive && dialer.connection)
    )
      return;
    // Wait while the connection is being moved to a better route.
    if (dialer.isSwitchingRoute) {
      dialer.cancelRetry = this.#context.clock.timer(this.#context.limits.backoffMinMs, () => this.#dial(dialer));
      return;
    }
    const handshake = dialerHandshake(this.#context.newHandshakeInfo(encryption), dialer.node, {
      purpose: this.#nextMainPurpose(undefined),
    });
    dialer.connection = dial(
      dialer.addresses[0] as TcpPeer,
      handshake,
      this.#context.connectionDependencies,
      this.#context.tls,
    );
    dialer.authenticatedAtMs = undefined;
    this.#context.openConnections.add(dialer.connection);
  }

  /** Reconnects immediately with `encryption`. Later attempts start afresh, because the peer may restart with less. */
  dialWithTls(connection: PeerConnection, encryption: Encryption): void {
    const dialer = this.dialerOf(connection);
    if (!dialer) return;
    dialer.connection = undefined;
    connection.close('the connection is being replaced by a TLS connection');
    this.#dial(dialer, encryption);
  }

  /**
   * What the handshake says about a new main connection. `via` is its relay, or `undefined` if it is direct.
   */
  #nextMainPurpose(via: NodeName | undefined): ConnectionPurpose {
    return {
      kind: 'main',
      dialerProcessId: this.#processId,
      attemptNumber: ++this.#lastAttemptNumber,
      relayOrDestination: via ?? '',
    };
  }

  /** The target for an additional connection to the node. `undefined` if the node has left the layout. */
  dialTargetFor(node: NodeName): DialTarget | undefined {
    const address = this.#dialers.get(node)?.addresses[0];
    const encryption = this.#context.liveLinks.get(node)?.main.encryption ?? this.#context.firstEncryption();
    return address && { address, encryption };
  }

  /**
   * Opens a new main connection, and abandons its handshake if `isNeeded` returns false before authentication. Calls
   * `onEnd` on success and on failure.
   */
  #connectReplacement(dialer: Dialer, via: NodeName | undefined, isNeeded: () => boolean, onEnd: () => void): void {
    this.#connector.connect({
      ...(this.dialTargetFor(dialer.node) as DialTarget),
      relay: via && this.dialTargetFor(via),
      intent: { purpose: this.#nextMainPurpose(via), isStillWanted: isNeeded },
      onFailed: onEnd,
      onAuthenticated: (connection, version) => {
        onEnd();
        this.#context.openConnections.add(connection);
        // The peer may have left the layout, or a later attempt may have connected first (`supersedes`).
        if (
          this.#dialers.get(dialer.node) !== dialer ||
          this.#context.liveLinks.get(dialer.node)?.supersedes(connection)
        ) {
          connection.close('the connection is not needed any more');
          return;
        }
        dialer.connection?.close('a new connection replaces this one');
        dialer.cancelRetry?.();
        dialer.connection = connection;
        this.#context.connectionDependencies.owner.onAuthenticated(connection, dialer.node, version);
      },
    });
  }

  #connectProbe(peer: NodeName, via: NodeName | undefined, onEnd: (connection?: PeerConnection) => void): void {
    const purpose = {
      kind: 'probe',
      dialerProcessId: this.#processId,
      attemptNumber: 0,
      relayOrDestination: via ?? '',
    } as const;
    this.#connector.connect({
      ...(this.dialTargetFor(peer) as DialTarget),
      relay: via && this.dialTargetFor(via),
      intent: { purpose },
      onFailed: () => onEnd(),
      onAuthenticated: (connection) => {
        this.#context.openConnections.add(connection);
        onEnd(connection);
      },
    });
  }

  #connectBulk(peer: NodeName, link: PeerLink, purpose: ConnectionPurpose): void {
    const [target, relay] = [this.dialTargetFor(peer), link.via && this.dialTargetFor(link.via)];
    const onFailed = (reason: string): void => link.main.close(`its connection for bulk data has failed: ${reason}`);
    if (!target) return;
    this.#connector.connect({
      ...target,
      relay,
      intent: { purpose: { ...purpose, kind: 'bulk' }, isStillWanted: () => !link.main.isClosed },
      onFailed,
      onAuthenticated: (connection) => {
        this.#context.openConnections.add(connection);
        if (link.main.isClosed) connection.close('the main connection to the peer has ended');
        else link.attachBulk(connection);
      },
    });
  }

  #recordRejection(dialer: Dialer, rejection: ConnectionRejection | undefined): void {
    if (rejection?.reason === dialer.rejectionReason) return;
    dialer.rejectionReason = rejection?.reason;
    this.#onRejected(dialer.node, rejection);
  }

  #scheduleRetry(dialer: Dialer): void {
    const { clock, random } = this.#context;
    dialer.connection = undefined;
    if (this.#context.isStopping() || this.#isDuplicateNode(dialer)) return;
    const pauseMs = dialer.prepareRetry(clock.monotonicMs(), this.#context.limits, random);
    dialer.cancelRetry?.();
    dialer.cancelRetry = clock.timer(pauseMs, () => this.#dial(dialer));
  }

  /**
   * Whether this node is a clone: the peer keeps rejecting it because a node of the same name is connected, and the
   * layout lists that name at another address. A clone stops dialing, or it would replace the real node as soon as that
   * node restarts.
   */
  #isDuplicateNode({ node, duplicateNameSinceMs = Number.POSITIVE_INFINITY }: Dialer): boolean {
    const isDuplicateName =
      this.#context.clock.monotonicMs() - duplicateNameSinceMs >= this.#context.limits.duplicateNameAfterMs;
    if (!isDuplicateName || !this.#isListedAtOtherAddress) return false;
    this.#context.log.error(
      { event: 'node.duplicate_name', peer: node },
      'another node with this name runs at the address in the layout, so this node stops connecting to the peer; to run a copy of a store, use a cluster file with a different cluster name and secret',
    );
    return true;
  }

  dialerOf(connection: PeerConnection): Dialer | undefined {
    return [...this.#dialers.values()].find((dialer) => dialer.connection === connection);
  }
}
