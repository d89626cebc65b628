// Opens outgoing connections to peers, and runs the handshake on them. If the direct link to a peer is down, a third
// node can *relay* the connection. That takes two handshakes on one socket: the first with the relay, which from then
// on forwards all bytes, and the second with the peer.

import { connect, type Socket } from 'node:net';
import type { Encryption, PeerTls } from '../tls/peer-tls.ts';
import type { TcpPeer } from './dialer.ts';
import {
  type DialerHandshake,
  type DialIntent,
  dialerHandshake,
  type LocalHandshakeInfo,
} from './handshake/handshake.ts';
import { SOCKET_OPTIONS } from './limits.ts';
import type { PeerFault } from './metrics.ts';
import { type ConnectionDependencies, type ConnectionOwner, PeerConnection } from './peer-connection.ts';

/** A node to connect to. */
export interface DialTarget {
  readonly address: TcpPeer;
  readonly encryption: Encryption;
}

/** One attempt to connect to a peer. As a `DialTarget`, it is that peer. */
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
  tls: PeerTls,
  relaySocket?: Socket,
): PeerConnection {
  const { host, port } = address;
  const { encryption } = handshake;
  const events = {
    onSecure: () => connection.sendFrame(handshake.firstFrame),
    onFailure: (reason: string, fault: PeerFault) => connection.close(reason, fault),
  };
  const socket =
    encryption !== 'none'
      ? tls.connect(address, encryption, events, relaySocket)
      : (relaySocket ?? connect({ host, port, ...SOCKET_OPTIONS }));
  const connection = new PeerConnection(socket, `${host}:${port}`, handshake, dependencies);
  if (encryption === 'none') connection.sendFrame(handshake.firstFrame);
  return connection;
}

/**
 * `outbound.ts` dials and retries the regular, direct connection to a peer. This class opens all others: a connection
 * for bulk data, a relayed one, a probe that tests whether a route to the peer works, and a replacement for a
 * connection that has gone silent. It hands each to the transport once it is authenticated. Failures are not reported
 * to operators, because the retries in `outbound.ts` run into the same cause.
 */
export class Connector {
  readonly #dependencies: ConnectionDependencies;
  readonly #newHandshakeInfo: (encryption: Encryption) => LocalHandshakeInfo;
  readonly #tls: PeerTls;
  readonly #unauthenticated = new Set<PeerConnection>();
  #isStopped = false;

  /** `self` builds this node's description of itself for one handshake. */
  constructor(
    dependencies: ConnectionDependencies,
    self: (encryption: Encryption) => LocalHandshakeInfo,
    tls: PeerTls,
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
    // Ask the relay to forward this connection to the peer. `onRelay` continues from there.
    const purpose = { ...intent.purpose, kind: 'relay', relayOrDestination: address.node } as const;
    this.#connect(attempt, relay, { ...intent, purpose });
  }

  stop(): void {
    this.#isStopped = true;
    for (const connection of this.#unauthenticated) connection.close('this node is stopping');
  }

  /** Runs one handshake of `attempt`, with the node in the second argument: `attempt.relay`, or the peer itself. */
  #connect(attempt: DialAttempt, { address, encryption }: DialTarget, intent: DialIntent, relaySocket?: Socket): void {
    if (this.#isStopped) return;
    const transportOwner = this.#dependencies.owner;
    // Until the connection is authenticated, its events go to this attempt instead of the transport.
    let isHandedOver = false;
    const owner: ConnectionOwner = {
      ...transportOwner,
      // Admit any peer that has authenticated.
      decideAdmission: (_connection, _peer, decide) => decide(),
      onAuthenticated: (connection, _peer, version) => {
        isHandedOver = this.#unauthenticated.delete(connection);
        attempt.onAuthenticated(connection, version);
      },
      // The relay now forwards this socket, so the handshake with the peer can begin.
      onRelay: (connection, socket) => {
        this.#unauthenticated.delete(connection);
        this.#connect(attempt, attempt, attempt.intent, socket);
      },
      // The handshake has shown that both sides can use TLS, but this connection does not.
      onTlsNeeded: (connection, required) => {
        this.#unauthenticated.delete(connection);
        connection.close('the connection is being replaced by a TLS connection');

        if (intent.purpose.kind === 'relay')
          attempt.onFailed('the relaying node has switched to TLS, so a new connection is needed');
        else this.connect({ ...attempt, encryption: required });
      },
      onClosed: (connection, reason, rejection) => {
        if (isHandedOver) transportOwner.onClosed(connection, reason, rejection);
        else if (this.#unauthenticated.delete(connection) && !this.#isStopped) attempt.onFailed(reason);
      },
    };
    const handshake = dialerHandshake(this.#newHandshakeInfo(encryption), address.node, intent);
    this.#unauthenticated.add(dial(address, handshake, { ...this.#dependencies, owner }, this.#tls, relaySocket));
  }
}
