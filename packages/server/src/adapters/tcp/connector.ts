// Opens outgoing connections to peers, and runs the handshake on them. A *relay* is a third node that forwards a
// connection between two nodes whose direct link is down.

import { connect, type Socket } from 'node:net';
import type { PeerTls } from '../tls/peer-tls.ts';
import type { TcpPeer } from './dialer.ts';
import {
  type DialerHandshake,
  type DialIntent,
  dialerHandshake,
  type LocalHandshakeInfo,
} from './handshake/handshake.ts';
import { SOCKET_OPTIONS } from './limits.ts';
import { type ConnectionDependencies, type ConnectionOwner, PeerConnection } from './peer-connection.ts';

/** A node to connect to. */
export interface DialTarget {
  readonly address: TcpPeer;
  readonly usesTls: boolean;
}

export interface DialAttempt extends DialTarget {
  /** The node that relays the connection, if any. */
  readonly relay?: DialTarget | undefined;
  /** What the connection is for, and a check of whether it is still wanted. */
  readonly intent: DialIntent;
  /** Called when both sides have authenticated. `version` is the protocol version that they agreed on. */
  onAuthenticated(connection: PeerConnection, version: number): void;
  onFailed(reason: string): void;
}

/** Opens a socket, or uses a relay's socket, and starts the handshake on it. */
export function dial(
  address: TcpPeer,
  handshake: DialerHandshake,
  dependencies: ConnectionDependencies,
  tls: PeerTls | undefined,
  relaySocket?: Socket,
): PeerConnection {
  const { host, port } = address;
  const events = {
    onSecure: () => connection.sendFrame(handshake.firstFrame),
    onFailure: (reason: string) => connection.close(`there is no TLS connection: ${reason}`, 'tls'),
  };
  const socket = tls
    ? tls.connect(address, events, relaySocket)
    : (relaySocket ?? connect({ host, port, ...SOCKET_OPTIONS }));
  const connection = new PeerConnection(socket, `${host}:${port}`, handshake, dependencies);
  if (!tls) connection.sendFrame(handshake.firstFrame);
  return connection;
}

/**
 * Opens a node's additional connections to a peer: for bulk data, to test a route, to replace a connection on which
 * nothing arrives any more, and through a relay. The regular, direct connection is dialed and retried in outbound.ts.
 * A failure here is not reported to operators, because those retries find the same cause. Once a connection is
 * authenticated, the transport owns it like any other.
 */
export class Connector {
  readonly #dependencies: ConnectionDependencies;
  readonly #newHandshakeInfo: (isSecure: boolean) => LocalHandshakeInfo;
  readonly #tls: PeerTls | undefined;
  readonly #unauthenticated = new Set<PeerConnection>();
  #isStopped = false;

  constructor(
    dependencies: ConnectionDependencies,
    self: (isSecure: boolean) => LocalHandshakeInfo,
    tls: PeerTls | undefined,
  ) {
    this.#dependencies = dependencies;
    this.#newHandshakeInfo = self;
    this.#tls = tls;
  }

  /** Calls exactly one of the attempt's callbacks, unless the connector is stopped first. */
  connect(attempt: DialAttempt): void {
    const { relay, address, intent } = attempt;
    if (!relay) {
      this.#connect(attempt, attempt, intent);
      return;
    }
    // First connect to the relay. `relayOrDestination` names the node to which it should forward the connection.
    const purpose = { ...intent.purpose, kind: 'relay', relayOrDestination: address.node } as const;
    this.#connect(attempt, relay, { ...intent, purpose });
  }

  stop(): void {
    this.#isStopped = true;
    for (const connection of this.#unauthenticated) connection.close('this node is stopping');
  }

  /** The second parameter is the node to shake hands with: the relay, or the peer, for which `attempt` is passed. */
  #connect(attempt: DialAttempt, { address, usesTls }: DialTarget, intent: DialIntent, relaySocket?: Socket): void {
    if (this.#isStopped) return;
    const transportOwner = this.#dependencies.owner;
    // Until the connection is authenticated, its events go to this attempt instead of the transport.
    let isHandedOver = false;
    const owner: ConnectionOwner = {
      ...transportOwner,
      // `decideAdmission` could still reject the authenticated peer. Calling `decide` without a rejection admits it.
      decideAdmission: (_connection, _peer, decide) => decide(),
      onAuthenticated: (connection, _peer, version) => {
        isHandedOver = this.#unauthenticated.delete(connection);
        attempt.onAuthenticated(connection, version);
      },
      // The relay has agreed to forward this socket. A second handshake, with the peer itself, now runs through it.
      onRelay: (connection, socket) => {
        this.#unauthenticated.delete(connection);
        this.#connect(attempt, attempt, attempt.intent, socket);
      },
      // The handshake has shown that both sides can use TLS, but this connection does not.
      onTlsNeeded: (connection) => {
        this.#unauthenticated.delete(connection);
        connection.close('the connection is being replaced by a TLS connection');

        if (intent.purpose.kind === 'relay')
          attempt.onFailed('the relaying node has switched to TLS, so a new connection is needed');
        else this.connect({ ...attempt, usesTls: true });
      },
      onClosed: (connection, reason, rejection) => {
        if (isHandedOver) transportOwner.onClosed(connection, reason, rejection);
        else if (this.#unauthenticated.delete(connection) && !this.#isStopped) attempt.onFailed(reason);
      },
    };
    const tls = usesTls || this.#tls?.mode === 'require' ? this.#tls : undefined;
    const handshake = dialerHandshake(this.#newHandshakeInfo(tls !== undefined), address.node, intent);
    this.#unauthenticated.add(dial(address, handshake, { ...this.#dependencies, owner }, tls, relaySocket));
  }
}
