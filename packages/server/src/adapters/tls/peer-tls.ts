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

const BROKEN_CHAIN =
  "add the root CA certificate to this node's CA file, and the intermediate that signed the peer's certificate to the peer's certificate file";
/**
 * Advice for OpenSSL's codes of a chain that does not reach a trusted root. A node cannot tell this from its own files
 * at startup: what counts is its CA file together with a peer's certificate, and a single node needs neither.
 */
const CHAIN_ADVICE: Readonly<Record<string, string>> = {
  UNABLE_TO_GET_ISSUER_CERT: "this node's CA file has an intermediate without its root; add the root CA certificate",
  SELF_SIGNED_CERT_IN_CHAIN: "add the root CA certificate of the peer's certificate to this node's CA file",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: BROKEN_CHAIN,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: BROKEN_CHAIN,
};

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
  socket.on('error', (error: NodeJS.ErrnoException) => fail(describeFailure(error)));
  socket.on('end', () => fail('the peer closed the connection. Is its --peer-tls off?'));
}

function describeFailure({ code, message }: NodeJS.ErrnoException): string {
  if (code === undefined) return message;
  return code in CHAIN_ADVICE ? `${code}: ${CHAIN_ADVICE[code]}` : code;
}
