import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type SecureContextOptions, type Server, type TLSSocket, type TlsOptions } from 'node:tls';
import type { ClientCertificate, ClientCertificates } from '../../ports/client-certificates.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { oldestOfBusiestAddress, withoutPort } from '../tcp/handshake/oldest-of-busiest-address.ts';
import { RateLimitedLog } from '../tcp/rate-limited-log.ts';
import type { CertificateFiles } from './certificate-files.ts';
import { clientCertificate } from './client-certificate.ts';

export interface TlsPortOptions {
  /** Without them, only clients with a pre-shared key can use TLS. */
  readonly files: CertificateFiles | undefined;
  /** Finds a client's pre-shared key. Neither side of such a connection presents a certificate. */
  readonly pskCallback?: TlsOptions['pskCallback'];
  /** Whether clients without TLS are served, too. */
  readonly allowsPlain: boolean;
  /** Whether clients are asked for a certificate that chains to the CA file, and whether those without a pre-shared key need one. */
  readonly clientCertificates: 'ignored' | 'optional' | 'required';
  /** The time limit for a connection to finish its TLS handshake. */
  readonly handshakeMs: number;
  /** The maximum number of handshakes in progress. Beyond that, the oldest connection of the address with the most handshakes is closed. */
  readonly pendingHandshakesMax: number;
  /** The protocols that clients may negotiate (ALPN). If empty, none is negotiated. */
  readonly protocols: readonly string[];
  readonly clock: Clock;
  readonly log: Log;
}

export interface TlsPortHandlers {
  /** A client has finished the TLS handshake. */
  onSecure(socket: TLSSocket): void;
  /** A client has connected without TLS. Its first bytes are still unread. */
  onPlain(socket: Socket): void;
  /** A client was disconnected before either of those. `secret`: its pre-shared key is wrong, which the port does not log. */
  onDropped?(remote: string, cause: 'timeout' | 'crowded' | 'secret'): void;
}

/** The first byte of every TLS connection: the type of a handshake record (RFC 8446, 5.1). No HTTP request starts with it. */
const HANDSHAKE_RECORD = 22;

interface PendingHandshake {
  readonly remote: string;
  readonly socket: Socket;
  readonly timer: NodeJS.Timeout;
}

/**
 * Performs the TLS handshakes of a port. The first byte shows whether a client uses TLS, so plaintext
 * clients can be served on the same port, or at least get a response that they understand.
 */
export class TlsPort implements ClientCertificates {
  readonly #options: TlsPortOptions;
  readonly #server: Server;
  readonly #log: RateLimitedLog;
  /** Keyed by the client's address and port. */
  readonly #pendingHandshakes = new Map<string, PendingHandshake>();
  readonly #certificates = new WeakMap<object, ClientCertificate>();
  #handlers: TlsPortHandlers | undefined;
  /** Failed handshakes since startup. */
  failures = 0;

  constructor(options: TlsPortOptions) {
    const { files, pskCallback, clientCertificates, handshakeMs, protocols, log, clock } = options;
    this.#options = options;
    this.#log = new RateLimitedLog(log, clock);
    const contextOptions = (): SecureContextOptions => ({
      // An empty `ca` saves loading the public CAs.
      ...(files?.current.options ?? { minVersion: 'TLSv1.3', ca: [] }),
      // Without tickets no session can be resumed, so `isSessionReused` means that the client has a pre-shared key.
      ...(pskCallback && { secureOptions: constants.SSL_OP_NO_TICKET }),
    });
    this.#server = createServer({
      ...contextOptions(),
      ...(pskCallback && { pskCallback }),
      requestCert: clientCertificates !== 'ignored',
      // Checked below, because Node.js would also reject the clients with a pre-shared key.
      rejectUnauthorized: false,
      handshakeTimeout: handshakeMs,
      ...(protocols.length > 0 ? { ALPNProtocols: [...protocols] } : {}),
    });
    // Sessions established with the old certificates cannot be resumed, because a new context has new ticket keys.
    files?.onChange(() => this.#server.setSecureContext(contextOptions()));
    this.#server.on('secureConnection', (socket) => {
      this.#finish(remoteOf(socket));
      const hasKey = pskCallback !== undefined && socket.isSessionReused();
      if (clientCertificates === 'required' && !socket.authorized && !hasKey) {
        this.#fail(new Error('no certificate'), socket);
        socket.destroy();
        return;
      }
      if (clientCertificates === 'optional') this.#keepCertificate(socket);
      this.#handlers?.onSecure(socket);
    });
    this.#server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => this.#fail(error, socket));
  }

  get allowsPlain(): boolean {
    return this.#options.allowsPlain;
  }

  /** Must be called before the first `accept`. */
  start(handlers: TlsPortHandlers): void {
    this.#handlers = handlers;
  }

  /** Handles a new connection: starts its TLS handshake, or passes it to `onPlain`. */
  accept(socket: Socket): void {
    const remote = remoteOf(socket);
    const timer = setTimeout(() => this.#drop(handshake, 'timeout'), this.#options.handshakeMs);
    const handshake: PendingHandshake = { remote, socket, timer };
    this.#pendingHandshakes.set(remote, handshake);
    socket.on('error', ignore);
    socket.once('close', () => {
      // A new connection from this client may have reused the port.
      if (this.#pendingHandshakes.get(remote) === handshake) this.#finish(remote);
    });
    socket.once('data', (first: Buffer) => {
      if (first[0] === HANDSHAKE_RECORD) {
        // Node.js's TLS layer reads the stream's buffered data only in the next tick, so the data must stay buffered until then.
        socket.pause();
        socket.unshift(first);
        this.#server.emit('connection', socket);
      } else {
        socket.unshift(first);
        this.#finish(remote);
        this.#handlers?.onPlain(socket);
      }
    });
    if (this.#pendingHandshakes.size > this.#options.pendingHandshakesMax)
      this.#drop(oldestOfBusiestAddress(this.#pendingHandshakes.values()) ?? handshake, 'crowded');
  }

  #drop({ remote, socket }: PendingHandshake, cause: 'timeout' | 'crowded'): void {
    this.#finish(remote);
    socket.destroy();
    this.#handlers?.onDropped?.(remote, cause);
  }

  certificateOf(connection: object): ClientCertificate | undefined {
    return this.#certificates.get(connection);
  }

  #keepCertificate(socket: TLSSocket): void {
    const certificate = clientCertificate(socket);
    if (certificate) this.#certificates.set(socket, certificate);
    else if (socket.getPeerX509Certificate()) {
      const [remote, reason] = [remoteOf(socket), String(socket.authorizationError)];
      this.#log.warn(
        `${reason} ${withoutPort(remote)}`,
        { event: 'tls.client_certificate_invalid', remote, reason },
        'a client presented an invalid certificate; the certificate grants no permissions',
      );
    }
  }

  /** Closes the connections whose handshake is not finished. */
  closePendingHandshakes(): void {
    for (const { socket } of this.#pendingHandshakes.values()) socket.destroy();
  }

  #finish(remote: string): void {
    clearTimeout(this.#pendingHandshakes.get(remote)?.timer);
    this.#pendingHandshakes.delete(remote);
  }

  #fail(error: NodeJS.ErrnoException, socket: TLSSocket): void {
    // A client rejects a certificate by hanging up. Without certificates, that means nothing.
    if (!this.#options.files && error.code === 'ECONNRESET') return;
    this.failures++;
    // At this point the TLS socket no longer has the client's address, but the underlying socket does.
    // `_parent` is undocumented in Node.js.
    const remote = remoteOf((socket as { readonly _parent?: Socket })._parent ?? socket);
    if (error.code === 'ERR_SSL_BINDER_DOES_NOT_VERIFY' && this.#handlers?.onDropped) {
      this.#handlers.onDropped(remote, 'secret');
      return;
    }
    const reason = String(socket.authorizationError ?? error.code ?? error.message);
    this.#log.warn(
      `${reason} ${withoutPort(remote)}`,
      { event: 'tls.handshake_failed', remote, reason },
      'a TLS handshake failed and the connection was closed; check the certificates and TLS settings on both sides',
    );
  }
}

function remoteOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? 'unknown'}:${remotePort ?? 0}`;
}

function ignore(): void {}
