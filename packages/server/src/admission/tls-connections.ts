import type { Server, Socket } from 'node:net';

/** Performs the TLS handshakes of a port. `serve/` supplies the implementation. */
export interface TlsHandshakes {
  /** Whether clients without TLS are served, too. */
  readonly allowsPlain: boolean;
  start(handlers: {
    onSecure(socket: Socket): void;
    /** A client has connected without TLS. */
    onPlain(socket: Socket): void;
  }): void;
  accept(socket: Socket): void;
  /** Closes the connections whose handshake is not finished. */
  closePendingHandshakes(): void;
}

/**
 * Puts TLS in front of `server`. Must be called after all its `connection` listeners have been added:
 * they then receive each connection after the handshake.
 */
export function enableTls(server: Server, handshakes: TlsHandshakes, rejectPlain: (socket: Socket) => void): void {
  const listeners = server.listeners('connection');
  server.removeAllListeners('connection');
  const serve = (socket: Socket): void => {
    for (const listener of listeners) listener.call(server, socket);
  };
  handshakes.start({ onSecure: serve, onPlain: handshakes.allowsPlain ? serve : rejectPlain });
  server.on('connection', (socket: Socket) => handshakes.accept(socket));
}
