import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';

const WRITE = /^(?:PUT|POST|PATCH|DELETE) \//;

/**
 * Stands between a proxy and its nodes, and can close the connection of one write when its response begins. To the proxy, that is a node
 * that has crashed just after it applied the write.
 */
export class ResponseCutter implements Disposable {
  /** In place of those of the nodes. */
  readonly addresses: string[] = [];
  hasCut = false;
  readonly #servers: Server[] = [];
  #writesLeft = Number.POSITIVE_INFINITY;

  static async before(nodes: readonly string[]): Promise<ResponseCutter> {
    const cutter = new ResponseCutter();
    for (const node of nodes) {
      const server = createServer({ noDelay: true }, (socket) => cutter.#relay(socket, node)).listen(0, '127.0.0.1');
      await once(server, 'listening');
      cutter.#servers.push(server);
      cutter.addresses.push(`127.0.0.1:${(server.address() as AddressInfo).port}`);
    }
    return cutter;
  }

  /** Lets this many writes pass, and cuts the next. */
  cutAfter(writes: number): void {
    this.#writesLeft = writes;
    this.hasCut = false;
  }

  #relay(proxy: Socket, address: string): void {
    const { hostname, port } = new URL(`http://${address}`);
    const node = connect({ host: hostname, port: Number(port), noDelay: true });
    let isDoomed = false;
    proxy.on('data', (bytes: Buffer) => {
      if (WRITE.test(bytes.toString('latin1', 0, 8)) && this.#writesLeft-- === 0) isDoomed = true;
      node.write(bytes);
    });
    node.on('data', (bytes: Buffer) => {
      if (!isDoomed) return void proxy.write(bytes);
      this.hasCut = true;
      proxy.destroy();
    });
    proxy.on('error', () => undefined).on('close', () => node.destroy());
    node.on('error', () => undefined).on('close', () => proxy.end());
  }

  [Symbol.dispose](): void {
    for (const server of this.#servers) server.close();
  }
}
