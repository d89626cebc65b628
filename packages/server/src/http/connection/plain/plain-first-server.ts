import type { Socket } from 'node:net';
import { Server } from '../node-http.ts';
import { PlainConnection, type PlainConnectionOptions } from './plain-connection.ts';

/** How often to check for connections that have been idle for too long. */
const IDLE_CHECK_INTERVAL_MS = 250;

/**
 * Node's HTTP server with a fast path in front. `PlainConnection` handles plain (simple, strictly well-formed) requests in half
 * the CPU time (docs/internals/decisions.md), and Node's server gets only the connections with other requests.
 */
export class PlainFirstServer extends Server {
  readonly #connections = new Map<Socket, PlainConnection>();

  /**
   * Must be called once, before the server listens and after all `connection` listeners have been added.
   * Those listeners then receive only the connections that are handed to Node's server.
   */
  handlePlainRequests(handling: PlainConnectionOptions): void {
    const listeners = this.listeners('connection');
    this.removeAllListeners('connection');
    const passToNodeServer = (socket: Socket): void => {
      for (const listener of listeners) listener.call(this, socket);
    };
    this.on('connection', (socket: Socket) => {
      const connection = new PlainConnection(socket, handling, passToNodeServer);
      this.#connections.set(socket, connection);
      socket.once('close', () => this.#connections.delete(socket));
      handling.admit(connection, socket);
    });
    this.on('request', ({ socket, headers }) => this.#connections.get(socket)?.onRequest(headers));
    const idleCheckTimer = setInterval(() => {
      for (const connection of this.#connections.values()) connection.closeIfInactive(IDLE_CHECK_INTERVAL_MS);
    }, IDLE_CHECK_INTERVAL_MS).unref();
    this.once('close', () => clearInterval(idleCheckTimer));
  }

  override closeIdleConnections(): void {
    for (const connection of this.#connections.values()) if (connection.isIdle) connection.closeWithNotice();
    super.closeIdleConnections();
  }

  override closeAllConnections(): void {
    super.closeAllConnections();
    for (const connection of this.#connections.values()) connection.destroy();
  }
}
