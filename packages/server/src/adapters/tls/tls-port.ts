import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import type { ClientCertificate, ClientCertificates } from '../../ports/client-certificates.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { addressIn, oldestOfBusiestAddress } from '../tcp/handshake/oldest-of-busiest-address.ts';
import { RateLimitedLog } from '../tcp/rate-limited-log.ts';
import type { CertificateFiles } from './certificate-files.ts';
import { clientCertificate } from './client-certificate.ts';

export interface TlsPortOptions {
  readonly files: CertificateFiles;
  /** Whether clients without TLS are served, too. */
  readonly allowsPlain: boolean;
  /** Whether clients are asked for a certificate that comes from a root of the CA file, and whether they need one. */
  readonly clientCertificates: 'ignored' | 'optional' | 'required';
  /** How long a connection may take until its TLS handshake is finished. */
  readonly handshakeMs: number;
  /** How many connections may be in their handshake. Beyond that, the address with most of them loses its oldest. */
  readonly unfinishedMax: number;
  /** The protocols that clients may ask for (ALPN). Empty: they ask for none. */
  readonly protocols: readonly string[];
  readonly clock: Clock;
  readonly log: Log;
}

export interface TlsPortHandlers {
  /** A client has finished the TLS handshake. */
  onSecure(socket: TLSSocket): void;
  /** A client speaks without TLS. Its first bytes are not read yet. */
  onPlain(socket: Socket): void;
}

/** The first byte of every TLS connection: the type of a handshake record (RFC 8446, 5.1). No HTTP request begins with it. */
const HANDSHAKE_RECORD = 22;

interface PendingHandshake {
  readonly remote: string;
  readonly socket: Socket;
  readonly timer: NodeJS.Timeout;
}

/**
 * Does the TLS handshakes of a port. The first byte shows whether a client uses TLS, so clients without it can be served on the
 * same port, or at least get an answer that they understand.
 */
export class TlsPort implements ClientCertificates {
  readonly #options: TlsPortOptions;
  readonly #server: Server;
  readonly #log: RateLimitedLog;
  /** By the client's address and port. */
  readonly #unfinished = new Map<string, PendingHandshake>();
  readonly #certificates = new WeakMap<object, ClientCertificate>();
  #handlers: TlsPortHandlers | undefined;
  /** Failed handshakes since the start. */
  failures = 0;

  constructor(options: TlsPortOptions) {
    const { files, clientCertificates, handshakeMs, protocols, log, clock } = options;
    this.#options = options;
    this.#log = new RateLimitedLog(log, clock);
    this.#server = createServer({
      ...files.current.options,
      requestCert: clientCertificates !== 'ignored',
      rejectUnauthorized: clientCertificates === 'required',
      handshakeTimeout: handshakeMs,
      ...(protocols.length > 0 ? { ALPNProtocols: [...protocols] } : {}),
    });
    // Sessions of the old certificates cannot be resumed, because a new context has new keys for its tickets.
    files.onChange(() => this.#server.setSecureContext(files.current.options));
    this.#server.on('secureConnection', (socket) => {
      this.#finish(remoteOf(socket));
      if (clientCertificates === 'optional') this.#keepCertificate(socket);
      this.#handlers?.onSecure(socket);
    });
    this.#server.on('tlsClientError', (error: NodeJS.ErrnoException, socket) => this.#fail(error, socket));
  }

  get allowsPlain(): boolean {
    return this.#options.allowsPlain;
  }

  /** Must be called before the first `take`. */
  start(handlers: TlsPortHandlers): void {
    this.#handlers = handlers;
  }

  take(socket: Socket): void {
    const remote = remoteOf(socket);
    const unfinished = { remote, socket, timer: setTimeout(() => socket.destroy(), this.#options.handshakeMs) };
    this.#unfinished.set(remote, unfinished);
    socket.on('error', ignore);
    socket.once('close', () => {
      // A new connection of this client may have the same port.
      if (this.#unfinished.get(remote) === unfinished) this.#finish(remote);
    });
    socket.once('data', (first: Buffer) => {
      if (first[0] === HANDSHAKE_RECORD) {
        // Node's TLS reads what waits in the stream, but only in the next tick. Until then it must stay there.
        socket.pause();
        socket.unshift(first);
        this.#server.emit('connection', socket);
      } else {
        socket.unshift(first);
        this.#finish(remote);
        this.#handlers?.onPlain(socket);
      }
    });
    if (this.#unfinished.size > this.#options.unfinishedMax)
      oldestOfBusiestAddress(this.#unfinished.values())?.socket.destroy();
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
        `${reason} ${addressIn(remote)}`,
        { event: 'tls.client_certificate_invalid', remote, reason },
        'a client presented an invalid certificate; the certificate grants no permissions',
      );
    }
  }

  /** Closes the connections whose handshake is not finished. */
  closeUnfinished(): void {
    for (const { socket } of this.#unfinished.values()) socket.destroy();
  }

  #finish(remote: string): void {
    clearTimeout(this.#unfinished.get(remote)?.timer);
    this.#unfinished.delete(remote);
  }

  #fail(error: NodeJS.ErrnoException, socket: TLSSocket): void {
    this.failures++;
    // Node has forgotten the client's address by now, but the socket under this one still has it. Node does not document `_parent`.
    const remote = remoteOf((socket as { readonly _parent?: Socket })._parent ?? socket);
    const reason = String(socket.authorizationError ?? error.code ?? error.message);
    this.#log.warn(
      `${reason} ${addressIn(remote)}`,
      { event: 'tls.handshake_failed', remote, reason },
      'a TLS handshake failed and the connection was closed; check the certificates and TLS settings on both sides',
    );
  }
}

function remoteOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? 'unknown'}:${remotePort ?? 0}`;
}

function ignore(): void {}
