import type { Socket } from 'node:net';
import { Server } from '../node-http.ts';
import { PlainConnection, type PlainHandling } from './plain-connection.ts';

/** How often to look for connections that have been idle for too long. */
const WATCH_MS = 250;

/**
 * Node's HTTP server, which gets only the connections whose requests are not plain. `PlainConnection` answers plain requests in
 * half of the processor time (docs/decisions/own-http-reader.md).
 */
export class PlainFirstServer extends Server {
  readonly #plain = new Set<PlainConnection>();

  /**
   * Must be called once, before the server listens and after all listeners for `connection` are added. These get only the
   * connections that go to Node's server.
   */
  handlePlainRequests(handling: PlainHandling): void {
    const listeners = this.listeners('connection');
    this.removeAllListeners('connection');
    const toNode = (socket: Socket): void => {
      for (const listener of listeners) listener.call(this, socket);
    };
    this.on('connection', (socket: Socket) => {
      const connection = new PlainConnection(socket, handling, toNode);
      this.#plain.add(connection);
      socket.once('close', () => this.#plain.delete(connection));
      handling.admit(connection, socket);
    });
    const watching = setInterval(() => {
      for (const connection of this.#plain) connection.watch(WATCH_MS);
    }, WATCH_MS).unref();
    this.once('close', () => clearInterval(watching));
  }

  override closeIdleConnections(): void {
    super.closeIdleConnections();
    for (const connection of this.#plain) if (connection.isIdle) connection.destroy();
  }

  override closeAllConnections(): void {
    super.closeAllConnections();
    for (const connection of this.#plain) connection.destroy();
  }
}
