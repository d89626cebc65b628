import { once } from 'node:events';
import { type AddressInfo, createServer, Server, type ServerOpts } from 'node:net';

/** How many connections a turn of the event loop can accept. */
export const LISTENING_SOCKETS = 16;

/** How the connections of clients are set up. */
export const CLIENT_SOCKETS = {
  allowHalfOpen: true,
  noDelay: true,
  // Firewalls drop connections that are silent for some minutes, and clients may disappear without closing theirs.
  keepAlive: true,
  keepAliveInitialDelay: 60_000,
} as const satisfies ServerOpts;

interface ListenAddress {
  readonly host: string;
  readonly port: number;
  readonly reusePort: boolean;
}

/**
 * Has a server listen with several sockets on one port. Node accepts one connection for each socket in a turn of the event loop, and the
 * turns of a busy node are long. With one socket, new clients and health checks would wait in the kernel, where nobody can answer or refuse
 * them. Only Linux spreads connections over such sockets (`SO_REUSEPORT`), so there is just one elsewhere, and on Node 20.
 */
export class ListeningSockets {
  readonly #server: Server;
  readonly #others: Server[] = [];

  constructor(server: Server) {
    this.#server = server;
  }

  /** `listen` starts the server itself. Port 0 chooses a free port. @throws Node's error if the address cannot be used */
  async open(host: string, port: number, listen: (options: ListenAddress) => Promise<unknown>): Promise<AddressInfo> {
    const reusePort = process.platform === 'linux';
    await listen({ host, port: reusePort ? await unusedPort(host, port) : port, reusePort });
    const bound = this.#server.address() as AddressInfo;
    while (reusePort && this.#others.length + 1 < LISTENING_SOCKETS && this.#server.listening) {
      const other = createServer(CLIENT_SOCKETS, (socket) => this.#server.emit('connection', socket));
      this.#others.push(other);
      try {
        await once(other.listen({ host: bound.address, port: bound.port, reusePort }), 'listening');
      } catch (error) {
        this.#others.pop();
        // Node before 22.12 ignores `reusePort`, so the first socket has the port to itself.
        if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') break;
        throw error;
      }
      other.on('error', (error) => this.#server.emit('error', error));
    }
    return bound;
  }

  /** Refuses new connections, and leaves the open ones alone. Resolves when all of them have closed. */
  close(): Promise<unknown> {
    // Node's `close` for HTTP closes idle connections at once, and a request that is just being sent would get no answer.
    const closeOne = (one: Server) => new Promise((resolve) => Server.prototype.close.call(one, resolve));
    return Promise.all([this.#server, ...this.#others.splice(0)].map(closeOne));
  }
}

/** A socket that shares its port would also share it with another node that was started by mistake. One that does not finds that out. */
async function unusedPort(host: string, port: number): Promise<number> {
  const probe = createServer((socket) => socket.destroy());
  await once(probe.listen({ host, port }), 'listening');
  const bound = probe.address() as AddressInfo;
  await new Promise((resolve) => probe.close(resolve));
  return bound.port;
}
