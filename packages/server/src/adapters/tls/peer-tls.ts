import { isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect, type TLSSocket } from 'node:tls';
import type { CertificateFiles } from './certificate-files.ts';
import type { TlsPort } from './tls-port.ts';

/** TLS for connections between the nodes of a cluster. */
export interface PeerTls {
  /** `accept`: use TLS with every node that supports it. `require`: use TLS with all nodes, and reject those without it. */
  readonly mode: 'accept' | 'require';
  /** For inbound connections from other nodes. */
  readonly port: TlsPort;
  /** Connects to another node, or starts TLS with it over `through`, an existing connection to a relay. */
  connect(peer: PeerAddress, events: ConnectEvents, through?: Socket): TLSSocket;
}

interface PeerAddress {
  readonly node: string;
  readonly host: string;
  readonly port: number;
}

interface ConnectEvents {
  /** The peer's certificate has been verified. Nothing may be sent before this. */
  onSecure(): void;
  /** The peer was reached, but the TLS handshake failed. */
  onFailure(reason: string): void;
}

const KEEPALIVE_MS = 10_000;

/**
 * Each side must present a certificate that chains to the CA file. The listening node's certificate must also name that
 * node, or its host in the cluster file. Both setups therefore work: one certificate per machine, or one that lists the
 * names of all nodes. The dialing side proves its name with the cluster secret.
 */
export function peerTls(mode: PeerTls['mode'], port: TlsPort, files: CertificateFiles): PeerTls {
  return {
    mode,
    port,
    connect: ({ node, host, port: remotePort }, events, through) => {
      const socket = connect({
        host,
        port: remotePort,
        ...(through && { socket: through }),
        // Gateways route to the node by this name (SNI). It cannot be an IP address (RFC 6066, 3).
        servername: isIP(host) === 0 ? host : '',
        secureContext: files.current.context,
        // `checkServerIdentity` returns an error on a mismatch, so this fails only if neither name matches.
        checkServerIdentity: (_host, certificate) =>
          checkServerIdentity(node, certificate) && checkServerIdentity(host, certificate),
      });
      reportHandshake(socket, events);
      return socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
    },
  };
}

function reportHandshake(socket: TLSSocket, events: ConnectEvents): void {
  let isInHandshake = false;
  const fail = (reason: string): void => {
    if (isInHandshake) events.onFailure(reason);
    isInHandshake = false;
  };
  socket.once('connect', () => {
    isInHandshake = true;
  });
  socket.once('secureConnect', () => {
    isInHandshake = false;
    events.onSecure();
  });
  socket.on('error', (error: NodeJS.ErrnoException) => fail(error.code ?? error.message));
  socket.on('end', () => fail('the peer closed the connection. Is its --peer-tls off?'));
}
