import { once } from 'node:events';
import {
  createServer,
  request as forward,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import { RESULT_OF_PATH_PREFIX } from '@meridian/core/base/write-id';
import { freeBasePort } from '../../support/free-ports.ts';

/**
 * - `lost-response`: the next write is applied, and its connection closes without a response.
 * - `crash`: the same, and the endpoint accepts no more connections.
 * - `down`: the endpoint closes now.
 * - `hang`: the endpoint accepts requests, but holds them.
 */
export type Fault = 'lost-response' | 'crash' | 'down' | 'hang';

export interface GatewayRules {
  /** They replace the node's response headers. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Rejects `?method=`, as a node with `--query-overrides off` does, so that the client sends `PUT` and `DELETE`. */
  readonly needsPlainMethods?: boolean;
  /** Has no route for the requests that ask for the result of a write. */
  readonly rejectsLookups?: boolean;
}

/** A gateway in front of each node. It resends nothing, and rejects chunked requests as some real ones do. */
export class Network implements Disposable {
  readonly endpoints: string[] = [];
  /** Serves an empty page, and takes the parameters `fault` and `endpoint`. */
  control = '';
  forwardedWrites = 0;
  /** Requests for the result of a write. They do not count as writes. */
  forwardedLookups = 0;
  lostResponses = 0;
  readonly #servers = new Map<string, Server>();
  readonly #held: (() => void)[] = [];
  #hanging: string | undefined;
  #nextFault: string | null = null;

  static async before(nodes: readonly string[], rules: GatewayRules): Promise<Network> {
    const network = new Network();
    for (const node of nodes)
      network.endpoints.push(
        await network.#listen((request, response) => network.#relay(node, rules, request, response)),
      );
    network.control = await network.#listen((request, response) => {
      const query = new URL(request.url ?? '', network.control).searchParams;
      if (query.get('fault') === 'down') network.#close(query.get('endpoint') ?? '');
      else if (query.get('fault') === 'hang') network.hang(query.get('endpoint') ?? '');
      else network.#nextFault ??= query.get('fault');
      response.writeHead(200, { 'content-type': 'text/html', 'cache-control': 'no-store' }).end('<!doctype html>');
    });
    return network;
  }

  get heldRequests(): number {
    return this.#held.length;
  }

  hang(endpoint: string): void {
    this.#hanging = endpoint;
  }

  /** Ends the hang, and forwards the requests that were held. */
  resume(): void {
    this.#hanging = undefined;
    for (const relay of this.#held.splice(0)) relay();
  }

  async #listen(listener: RequestListener): Promise<string> {
    const port = await freeBasePort(1);
    const server = createServer({ keepAliveTimeout: 60_000 }, listener);
    await once(server.listen(port, '127.0.0.1'), 'listening');
    const url = `http://127.0.0.1:${port}`;
    this.#servers.set(url, server);
    return url;
  }

  #relay(node: string, rules: GatewayRules, request: IncomingMessage, response: ServerResponse): void {
    const { method, url = '', headers } = request;
    const reject = (status: number) => void response.writeHead(status, { 'access-control-allow-origin': '*' }).end();
    const isLookup = method !== 'OPTIONS' && url.startsWith(RESULT_OF_PATH_PREFIX);
    const isWrite = method !== 'GET' && method !== 'OPTIONS' && !isLookup;
    if (this.#hanging === `http://${headers.host}`) this.#held.push(() => this.#relay(node, rules, request, response));
    else if (headers['transfer-encoding']) reject(411);
    else if (isLookup && rules.rejectsLookups) reject(404);
    else if (isWrite && rules.needsPlainMethods && url.includes('method=')) reject(405);
    else {
      const fault = isWrite && this.#nextFault;
      if (fault) this.#nextFault = null;
      if (isWrite) this.forwardedWrites += 1;
      if (isLookup) this.forwardedLookups += 1;
      const forwarded = forward(node + url, { method, headers }, (reply) => {
        if (!fault)
          return void reply.pipe(
            response.writeHead(reply.statusCode as number, { ...reply.headers, ...rules.headers }),
          );
        reply.resume();
        this.lostResponses += 1;
        if (fault === 'crash') this.#close(`http://${headers.host}`);
        response.destroy();
      });
      request.pipe(forwarded).on('error', () => response.destroy());
    }
  }

  #close(url: string): void {
    this.#servers.get(url)?.close().closeAllConnections();
  }

  [Symbol.dispose](): void {
    for (const url of this.#servers.keys()) this.#close(url);
  }
}
