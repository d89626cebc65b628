import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import type { NodeName } from '@meridian/core/base/ids';
import { encryptionOf, OTHER_SECRET } from '../tls/peer-tls.ts';
import { duplicateNameRejection, type HandshakeStep, listenerHandshake } from './handshake/handshake.ts';
import type { ConnectionPurpose } from './handshake/handshake-frames.ts';
import { oldestOfBusiestAddress } from './handshake/oldest-of-busiest-address.ts';
import { SOCKET_OPTIONS } from './limits.ts';
import { PeerConnection } from './peer-connection.ts';
import type { TransportContext } from './transport-context.ts';

/**
 * The accepting half of the TCP transport. Listens for peers, limits unauthenticated connections, and decides which
 * connections are admitted. In the handshake, the dialing peer declares the connection's *purpose*:
 * - `main`: carries urgent messages. A peer is up while it has this connection.
 * - `bulk`: a second connection, for bulk data. Together with the main connection it forms the peer's *link*.
 * - `probe`: only tests a route, which is either direct or through a third node.
 * - `relay`: asks this node to be that third node, and forward the connection.
 */
export class Inbound {
  readonly #context: TransportContext;
  /** Whether this node has dialed the connection. Such connections pass through `admit` too. */
  readonly #isOutbound: (connection: PeerConnection) => boolean;
  /** Incoming connections that are not authenticated yet, oldest first. */
  readonly #unauthenticated = new Set<PeerConnection>();
  /**
   * The latest probe per peer and route. Each probe closes the previous one, because on a broken route this node may
   * never see the peer close it.
   */
  readonly #probes = new Map<string, PeerConnection>();
  #server: Server | undefined;

  constructor(context: TransportContext, isOutbound: (connection: PeerConnection) => boolean) {
    this.#context = context;
    this.#isOutbound = isOutbound;
  }

  /** Rejects if the address cannot be bound. */
  async listen(): Promise<void> {
    const { tls, onRejectedEarly } = this.#context;
    const accept = (socket: Socket): void => this.#accept(socket);
    const server = createServer(SOCKET_OPTIONS, (socket) => tls.port.accept(socket));
    this.#server = server;
    tls.port.start({
      onSecure: accept,
      onPlain: accept,
      onDropped: (remote, fault) => onRejectedEarly(remote, fault, this.#reasonFor(fault)),
    });
    const { host, port } = this.#context.listen;
    await once(server.listen(port, host), 'listening');
    server.on('error', ({ code, name }: NodeJS.ErrnoException) =>
      this.#context.log.error(
        { event: 'peer.listener_failed', code: code ?? name },
        'the listener for peer connections failed; other nodes may be unable to connect to this node',
      ),
    );
  }

  /** Stops listening immediately, and resolves when all accepted sockets have closed. */
  async stop(): Promise<void> {
    const server = this.#server;
    const serverClosed = server?.listening ? new Promise((done) => server.close(done)) : undefined;
    this.#context.tls.port.closePendingHandshakes();
    await serverClosed;
  }

  #accept(socket: Socket): void {
    const remote = `${socket.remoteAddress ?? 'unknown'}:${socket.remotePort ?? 0}`;
    const connection = new PeerConnection(
      socket,
      remote,
      listenerHandshake(this.#context.newHandshakeInfo(encryptionOf(socket))),
      this.#context.connectionDependencies,
    );
    this.#context.openConnections.add(connection);
    this.#unauthenticated.add(connection);
    if (this.#context.isStopping()) connection.flushAndClose('this node is stopping');
    const { unauthenticatedMax } = this.#context.limits;
    if (this.#unauthenticated.size <= unauthenticatedMax) return;
    // Closes the oldest connection of the remote address that has the most. `crowded` is the reason in the metrics.
    oldestOfBusiestAddress(this.#unauthenticated)?.close(this.#reasonFor('crowded'), 'crowded');
  }

  #reasonFor(fault: 'timeout' | 'crowded' | 'secret'): string {
    const { handshakeMs, unauthenticatedMax } = this.#context.limits;
    return {
      timeout: `the peer did not authenticate within ${handshakeMs} ms`,
      crowded: `more than ${unauthenticatedMax} connections are waiting to authenticate`,
      secret: OTHER_SECRET,
    }[fault];
  }

  /**
   * Decides whether to admit an authenticated connection. A node that has restarted or moved may have left a dead connection
   * behind. If the existing connection is still alive, it belongs to another node with the same name.
   * `decide()` admits the connection, and `decide(rejection)` rejects it with a reason for the peer.
   */
  admit(connection: PeerConnection, peer: NodeName, decide: (rejection?: HandshakeStep) => void): void {
    const purpose = connection.purpose as ConnectionPurpose;
    const link = this.#context.liveLinks.get(peer);
    const existingMain = link?.main;
    const isSameProcess = purpose.dialerProcessId === existingMain?.purpose?.dialerProcessId;
    // `relayOrDestination` names the node that relays the connection or, in a request to relay, the destination.
    const isRouteAllowed = (): boolean =>
      !purpose.relayOrDestination || this.#context.relayPolicy.mayRelay(purpose.relayOrDestination as NodeName, peer);
    // A main connection is unwanted if a later attempt has already connected (`supersedes`). A probe must come from the
    // same process as the main connection, if there is one. A bulk connection must belong to the main connection.
    const isWanted = {
      main: () => !link?.supersedes(connection) && isRouteAllowed(),
      probe: () => (!existingMain || isSameProcess) && isRouteAllowed(),
      bulk: () => link?.expectsBulkConnection(purpose),
      relay: () => this.#context.relayPolicy.mayRelayBetween(peer, purpose.relayOrDestination as NodeName),
    }[purpose.kind]();
    if (!isWanted) connection.close('this node does not need this connection, or does not allow its route');
    else if (!existingMain || isSameProcess || purpose.kind === 'relay' || this.#isOutbound(connection)) decide();
    else
      existingMain.checkLiveness((isAlive) => {
        if (connection.isClosed) return;
        if (isAlive)
          decide(
            duplicateNameRejection(this.#context.newHandshakeInfo(connection.encryption), peer, existingMain.remote),
          );
        else {
          existingMain.close('the peer has connected again');
          this.admit(connection, peer, decide);
        }
      });
  }

  /** Stops counting the connection against the limit on unauthenticated connections. */
  onHandshakeEnded(connection: PeerConnection): void {
    this.#unauthenticated.delete(connection);
  }

  replaceProbe(connection: PeerConnection, peer: NodeName, purpose: ConnectionPurpose): void {
    const route = `${peer} ${purpose.relayOrDestination}`;
    this.#probes.get(route)?.close('a newer test connection for this route replaces this one');
    this.#probes.set(route, connection);
  }
}
