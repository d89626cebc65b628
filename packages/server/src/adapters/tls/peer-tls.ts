import { isIP, type Socket } from 'node:net';
import { checkServerIdentity, connect, type TLSSocket } from 'node:tls';
import type { CertificateFiles } from './certificate-files.ts';
import type { TlsPort } from './tls-port.ts';

/** How the nodes of a cluster use TLS between each other. */
export interface PeerTls {
  /** `accept`: with each node that can use it. `require`: with all, and the others are refused. */
  readonly mode: 'accept' | 'require';
  /** For the connections that other nodes make. */
  readonly port: TlsPort;
  /** Connects to another node, or begins TLS with it `through` the connection to a relay. */
  connect(peer: PeerAddress, events: ConnectEvents, through?: Socket): TLSSocket;
}

interface PeerAddress {
  readonly node: string;
  readonly host: string;
  readonly port: number;
}

interface ConnectEvents {
  /** The peer's certificate is right. Nothing may be sent before. */
  onSecure(): void;
  /** The peer was reached, but there is no TLS connection. */
  onFailure(reason: string): void;
}

const KEEPALIVE_MS = 10_000;

/**
 * Each side must show a certificate from the CA file. The one of the node that listens must also name this node, or its host
 * in the cluster file. So either works: a certificate for each machine, or one that lists the names of all nodes. The other
 * side has proved its name with the cluster's secret.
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
        // Gateways choose the node by this name. It cannot be an IP address (RFC 6066, 3).
        servername: isIP(host) === 0 ? host : '',
        secureContext: files.current.context,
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
  socket.on('end', () => fail('the node closed it. Is its --peer-tls off?'));
}
