import { once } from 'node:events';
import { Agent, createServer, type IncomingMessage, type ServerResponse, request as send } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { afterAll, beforeAll, beforeEach } from 'vitest';
import { ThreadedCompressor } from '../adapters/compression/threaded-compressor.ts';
import { toStandardForm } from '../http/request/proxy-safe-form.ts';
import { createHttpServer, type HttpServer } from '../http/server.ts';
import { openAccess } from '../node/access/closed-access.ts';
import { optionsOf } from '../node/cluster.testing.ts';
import type { NamespaceChange } from '../node/service/namespaces.ts';
import type { Health } from '../node/service/status.ts';
import { type NodeSetup, SimulatedNode } from '../node/simulated-node.testing.ts';
import { QUIET_MACHINE } from '../ports/machine.testing.ts';
import { type CommandOptions, type Outcome, runCommand } from './command-line.testing.ts';

/** A response that a test gives in place of the node. `body` is sent as JSON, and `raw` as it is. */
export interface Reply {
  readonly status: number;
  readonly body?: unknown;
  readonly raw?: Buffer;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface Exchange {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingMessage['headers'];
  readonly body: string;
  /** The headers of the node's response, once it has responded. */
  answerHeaders?: IncomingMessage['headers'];
}

export interface Stored {
  readonly bytes: Buffer;
  readonly contentType: string;
}

const NO_LINKS = { regions: [] };

type Intercept = (method: string, url: URL, body: string) => Reply | undefined | Promise<Reply | undefined>;

/**
 * A simulated node behind the real HTTP server, for the tests of commands. Commands reach it through a proxy on loopback, which
 * records their requests, and lets a test respond to some of them in place of the node.
 */
export class ServedNode {
  readonly requests: Exchange[] = [];
  /** Sees each request first. If it returns a reply, the request does not reach the node. */
  intercept: Intercept = () => undefined;
  /** What the node reports of its emulated links. They belong to the TCP transport, which a simulated node does not have. */
  links: object = NO_LINKS;
  /** It closes no idle connection, because on a busy machine a request could cross the closing. */
  readonly #proxy = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });
  readonly #agent = new Agent({ keepAlive: true });
  #started: { readonly simulated: SimulatedNode; readonly http: HttpServer; readonly port: number } | undefined;

  /** A node for all tests of the file that calls this. Each test finds it empty. */
  static forEachTest(setup: NodeSetup = {}): ServedNode {
    const node = new ServedNode();
    beforeAll(() => node.#start(setup));
    beforeEach(() => node.reset());
    afterAll(() => node.#stop());
    return node;
  }

  get simulated(): SimulatedNode {
    if (!this.#started) throw new Error('the node starts only with the first test');
    return this.#started.simulated;
  }

  get address(): string {
    return `127.0.0.1:${(this.#proxy.address() as AddressInfo).port}`;
  }

  get endpoint(): string {
    return `http://${this.address}`;
  }

  /** Runs a command against this node. Spaces separate the words of `line`. */
  run(line: string, options: CommandOptions = {}): Promise<Outcome> {
    return runCommand(line.trim().split(' '), {
      ...options,
      env: { MERIDIAN_ENDPOINT: this.endpoint, ...options.env },
    });
  }

  /** Starts again with an empty cluster, and forgets the requests and `intercept`. `setup` holds until the next reset. */
  async reset(setup?: NodeSetup): Promise<void> {
    await this.simulated.reset(setup);
    this.requests.length = 0;
    this.intercept = () => undefined;
    this.links = NO_LINKS;
  }

  /** Creates or changes a namespace, without a request. */
  async putNamespace(name: string, settings: NamespaceChange = {}): Promise<void> {
    await this.simulated.service.namespaces.put(name, settings, optionsOf());
  }

  /** Writes a value in the namespace `default`, without a request. */
  async put(key: string, text: string, contentType = 'application/json'): Promise<void> {
    const value = { body: Buffer.from(text), contentType };
    await this.simulated.service.keyValues.put('default', key, value, undefined, optionsOf());
  }

  /** All keys of a namespace in their order, with their values. */
  async values(namespace = 'default'): Promise<Map<string, Stored>> {
    const stored = new Map<string, Stored>();
    let cursor: string | undefined;
    do {
      const page = await this.simulated.service.listing.list(
        namespace,
        { prefix: '', limit: 1_000, cursor },
        optionsOf(),
      );
      for (const { key, values } of page.items)
        for (const { body, contentType } of values.slice(0, 1))
          stored.set(key, { bytes: Buffer.from(body), contentType });
      cursor = page.cursor;
    } while (cursor !== undefined);
    return stored;
  }

  /** Makes the node report these fields of its health in place of its own. */
  async reportHealth(fields: Partial<Health>): Promise<void> {
    const { status } = this.simulated.service;
    const health = await status.health(optionsOf());
    status.health = async () => ({ ...health, ...fields });
  }

  async #start(setup: NodeSetup): Promise<void> {
    await once(this.#proxy.listen(0, '127.0.0.1'), 'listening');
    const simulated = await SimulatedNode.start({ ...setup, httpAddress: this.address });
    const ignore = (): void => undefined;
    const http = await createHttpServer({
      access: openAccess(simulated.service),
      compressor: new ThreadedCompressor(),
      // A busy machine must not make the server reject requests.
      limits: { queueMsMax: 0, batchTimeoutMs: 600_000 },
      wan: { status: () => this.links, apply: () => undefined },
      metrics: { contentType: 'text/plain', text: async () => '', json: async () => [] },
      machine: QUIET_MACHINE,
      history: { read: () => ({ nowMs: 0, periods: [], events: [] }) },
      log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
      version: 'simulated',
      regions: () => simulated.regionNames,
    });
    this.#started = { simulated, http, port: (await http.listen('127.0.0.1', 0)).port };
  }

  async #stop(): Promise<void> {
    this.#proxy.closeAllConnections();
    await once(this.#proxy.close(), 'close');
    this.#agent.destroy();
    await this.#started?.http.stop(0);
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request);
    toStandardForm(request);
    const { method = '', url: path = '', headers } = request;
    const exchange: Exchange = { method, path, headers, body: body.toString() };
    this.requests.push(exchange);
    const reply = await this.intercept(method, new URL(path, 'http://node'), exchange.body);
    if (reply) return resultWith(reply, response);
    const passed = send({ host: '127.0.0.1', port: this.#started?.port, agent: this.#agent, method, path, headers });
    const [result] = (await once(passed.end(body), 'response')) as [IncomingMessage];
    exchange.answerHeaders = result.headers;
    await pipeline(result, response.writeHead(result.statusCode ?? 500, result.headers));
  }
}

function resultWith({ status, body, raw, headers }: Reply, response: ServerResponse): void {
  const type = status >= 400 ? 'application/problem+json' : 'application/json';
  // The client knows a response of Meridian by the header with its region.
  response.writeHead(status, { 'content-type': type, 'meridian-region': 'us-east', ...headers });
  response.end(raw ?? (body === undefined ? '' : JSON.stringify(body)));
}
