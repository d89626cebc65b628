import { once } from 'node:events';
import { type AddressInfo, createServer, Server, type ServerOpts } from 'node:net';

/** How many connections can be accepted per event loop iteration. */
export const LISTENING_SOCKETS = 16;

/** Socket options for client connections. */
export const CLIENT_SOCKET_OPTIONS = {
  allowHalfOpen: true,
  noDelay: true,
  // Firewalls drop connections that are idle for a few minutes, and clients may disappear without closing their connections.
  keepAlive: true,
  keepAliveInitialDelay: 60_000,
} as const satisfies ServerOpts;

interface ListenAddress {
  readonly host: string;
  readonly port: number;
  readonly reusePort: boolean;
}

/**
 * Makes a server listen on one port with several sockets. Node.js accepts one connection per socket per event loop
 * iteration, and iterations are long on a busy node. With one socket, new clients and health checks would wait in the
 * kernel's backlog, where they can be neither served nor rejected. Only Linux balances connections across such sockets
 * (`SO_REUSEPORT`), so other platforms use a single socket.
 */
export class ListeningSockets {
  readonly #server: Server;
  readonly #extraListeners: Server[] = [];

  constructor(server: Server) {
    this.#server = server;
  }

  /**
   * `listen` starts the server itself. Port 0 chooses a free port.
   * @throws the Node.js error if the address cannot be used
   */
  async open(host: string, port: number, listen: (options: ListenAddress) => Promise<unknown>): Promise<AddressInfo> {
    const reusePort = process.platform === 'linux';
    await listen({ host, port: reusePort ? await unusedPort(host, port) : port, reusePort });
    const boundAddress = this.#server.address() as AddressInfo;
    while (reusePort && this.#extraListeners.length + 1 < LISTENING_SOCKETS && this.#server.listening) {
      const extraListener = createServer(CLIENT_SOCKET_OPTIONS, (socket) => this.#server.emit('connection', socket));
      this.#extraListeners.push(extraListener);
      try {
        await once(
          extraListener.listen({ host: boundAddress.address, port: boundAddress.port, reusePort }),
          'listening',
        );
      } catch (error) {
        this.#extraListeners.pop();
        throw error;
      }
      extraListener.on('error', (error) => this.#server.emit('error', error));
    }
    return boundAddress;
  }

  /** Stops accepting connections, but leaves existing connections open. Resolves when all of them have closed. */
  close(): Promise<unknown> {
    // The HTTP server's own `close` closes idle connections immediately, so a request that is just being sent would get no response.
    const closeOne = (one: Server) => new Promise((resolve) => Server.prototype.close.call(one, resolve));
    return Promise.all([this.#server, ...this.#extraListeners.splice(0)].map(closeOne));
  }
}

/**
 * Checks that the port is free by binding it exclusively. A socket with `reusePort` would silently
 * share the port with another node that was started by mistake.
 */
async function unusedPort(host: string, port: number): Promise<number> {
  const probe = createServer((socket) => socket.destroy());
  await once(probe.listen({ host, port }), 'listening');
  const boundAddress = probe.address() as AddressInfo;
  await new Promise((resolve) => probe.close(resolve));
  return boundAddress.port;
}
