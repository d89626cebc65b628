import { isIP, type Socket } from 'node:net';
import { type ConnectionOptions, checkServerIdentity, connect, TLSSocket } from 'node:tls';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { TcpLimits } from '../tcp/limits.ts';
import type { CertificateFiles } from './certificate-files.ts';
import { secretClientOptions, secretServerCallback, WRONG_KEY_ALERT } from './secret-tls.ts';
import { TlsPort } from './tls-port.ts';

/**
 * What a connection between two nodes uses for TLS: the cluster secret, or certificates. With `none`, it ends
 * after the hellos, which show what both sides support.
 */
export type Encryption = 'none' | 'secret' | 'certificates';

export interface PeerCertificates {
  /** `accept`: use certificates with the nodes that have them, and the secret with the others. `require`: reject the others. */
  readonly mode: 'accept' | 'require';
  readonly files: CertificateFiles;
}

/** The setting `--peer-tls`. */
export type CertificateMode = PeerCertificates['mode'] | 'off';

interface PeerTlsOptions {
  /** This node dials with the first secret, and accepts all. */
  readonly secrets: readonly [string | Uint8Array, ...Uint8Array[]];
  readonly certificates: PeerCertificates | undefined;
  readonly limits: Pick<TcpLimits, 'handshakeMs' | 'unauthenticatedMax'>;
  readonly clock: Clock;
  readonly log: Log;
}

interface PeerAddress {
  readonly node: string;
  readonly host: string;
  readonly port: number;
}

interface ConnectEvents {
  /** The peer has been verified. Nothing may be sent before this. */
  onSecure(): void;
  /** The peer was reached, but the TLS handshake failed. */
  onFailure(reason: string, fault: 'secret' | 'tls'): void;
}

const KEEPALIVE_MS = 10_000;

export const OTHER_SECRET =
  'it has another secret, or belongs to another cluster; give all nodes the same cluster secret';

const BROKEN_CHAIN =
  "add the root CA certificate to this node's CA file, and the intermediate that signed the peer's certificate to the peer's certificate file";
/**
 * Advice for OpenSSL's codes. A node cannot tell at startup that a chain does not reach a trusted root:
 * what counts is its CA file together with a peer's certificate, and a single node needs neither.
 */
const CERTIFICATE_ADVICE: Readonly<Record<string, string>> = {
  UNABLE_TO_GET_ISSUER_CERT: "this node's CA file has an intermediate without its root; add the root CA certificate",
  SELF_SIGNED_CERT_IN_CHAIN: "add the root CA certificate of the peer's certificate to this node's CA file",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: BROKEN_CHAIN,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: BROKEN_CHAIN,
  'ERR_SSL_SSL/TLS_ALERT_HANDSHAKE_FAILURE': 'the peer may have no certificate. Is its --peer-tls off?',
};

/** TLS for connections between the nodes of a cluster. */
export class PeerTls {
  readonly certificateMode: CertificateMode;
  /** For inbound connections. It takes every `Encryption`, so that the nodes' handshake can explain a rejection. */
  readonly port: TlsPort;
  readonly #files: CertificateFiles | undefined;
  readonly #secretOptions: ConnectionOptions;

  constructor({ secrets, certificates, limits, clock, log }: PeerTlsOptions) {
    this.certificateMode = certificates?.mode ?? 'off';
    this.#files = certificates?.files;
    this.#secretOptions = secretClientOptions(secrets[0]);
    this.port = new TlsPort({
      clock,
      log,
      files: this.#files,
      pskCallback: secretServerCallback(secrets),
      allowsPlain: true,
      clientCertificates: 'required',
      handshakeMs: limits.handshakeMs,
      pendingHandshakesMax: limits.unauthenticatedMax,
      protocols: [],
    });
  }

  /** Connects to another node, or starts TLS with it over `through`, an existing connection to a relay. */
  connect(
    peer: PeerAddress,
    encryption: Exclude<Encryption, 'none'>,
    events: ConnectEvents,
    through?: Socket,
  ): TLSSocket {
    const { host, port } = peer;
    const socket = connect({
      host,
      port,
      ...(through && { socket: through }),
      // Gateways route to the node by this name (SNI). It cannot be an IP address (RFC 6066, 3).
      servername: isIP(host) === 0 ? host : '',
      ...(encryption === 'secret' ? this.#secretOptions : this.#certificateOptions(peer)),
    });
    reportHandshake(socket, encryption, events);
    return socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS);
  }

  /**
   * Each side must present a certificate that chains to the CA file. The listening node's certificate must also name
   * that node, or its host in the cluster file. Both setups therefore work: one certificate per machine, or one that
   * lists the names of all nodes. The dialing side proves its name with the cluster secret.
   */
  #certificateOptions({ node, host }: PeerAddress): ConnectionOptions {
    return {
      secureContext: (this.#files as CertificateFiles).current.context,
      // `checkServerIdentity` returns an error on a mismatch, so this fails only if neither name matches.
      checkServerIdentity: (_host, certificate) =>
        checkServerIdentity(node, certificate) && checkServerIdentity(host, certificate),
    };
  }
}

/** The encryption of a connection that `PeerTls.port` has accepted. */
export function encryptionOf(socket: Socket): Encryption {
  if (!(socket instanceof TLSSocket)) return 'none';
  return socket.authorized ? 'certificates' : 'secret';
}

function reportHandshake(socket: TLSSocket, encryption: Encryption, events: ConnectEvents): void {
  const onError = ({ code, message, syscall }: NodeJS.ErrnoException): void => {
    // A network error is not the peer's fault. A proxy without a server behind it causes one too.
    if (syscall !== undefined || code === 'ECONNRESET') return;
    if (encryption === 'secret' && WRONG_KEY_ALERT.test(code ?? '')) events.onFailure(OTHER_SECRET, 'secret');
    else {
      const advice = encryption === 'certificates' ? CERTIFICATE_ADVICE[code ?? ''] : undefined;
      events.onFailure(`there is no TLS connection: ${code ?? message}${advice ? `: ${advice}` : ''}`, 'tls');
    }
  };
  socket.on('error', onError);
  socket.once('secureConnect', () => {
    socket.off('error', onError);
    events.onSecure();
  });
}
