import type { Socket } from 'node:net';
import type { ConnectionLimits, LimitedConnection } from '../admission/connection-limits.ts';

/**
 * Tracks watches and long polls. The node limits their number separately, so their connections do not
 * count toward the general connection limit: watchers must not lock out writers. They are ended first
 * when the node stops, because they would not end by themselves.
 */
export class LongRequests {
  readonly #limits: ConnectionLimits;
  readonly #connections = new WeakMap<Socket, LimitedConnection>();
  readonly #endCallbacks = new Set<() => void>();

  constructor(limits: ConnectionLimits) {
    this.#limits = limits;
  }

  /** Must be called once for each new connection. */
  readonly admit = (connection: LimitedConnection, socket: Socket): void => {
    this.#connections.set(socket, connection);
    this.#limits.admit(connection);
  };

  /**
   * Registers a long request. `end` is called if the connection closes or the node stops. Returns a
   * function to call when the request is over.
   */
  begin(socket: Socket, end: () => void): () => void {
    const connection = this.#connections.get(socket);
    // Pipelined requests share a connection, and only the first request exempts it from the limit.
    this.#connections.delete(socket);
    const endExemption = connection && this.#limits.exempt(connection);
    this.#endCallbacks.add(end);
    socket.once('close', end);
    return () => {
      if (!this.#endCallbacks.delete(end)) return;
      socket.off('close', end);
      if (!connection || socket.destroyed) return;
      this.#connections.set(socket, connection);
      endExemption?.();
    };
  }

  endAll(): void {
    for (const end of [...this.#endCallbacks]) end();
  }
}
