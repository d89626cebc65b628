import { MeridianClient } from '@meridian/client';
import { FetchTransport } from '../../../packages/client/src/transport/fetch-transport.ts';
import { NETWORK } from '../../../packages/client/src/transport/network.ts';
import type { Network } from '../../../packages/client/src/transport/transport.ts';
import type { Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { Trace } from '../cluster/trace.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { FrontEnd } from './front-end.ts';
import { fetchFailure, isAutomaticBatch, requestOf, type SentRequest } from './messages.ts';

/** The endpoint of a load balancer, which passes each request to a random node. */
export const BALANCER = 'http://balancer';
const TRAVEL_MS_MIN = 0.25;

export const endpointOf = ({ name }: Member): string => `http://${name}`;

/** A request that has arrived at the machine of a running node. */
export interface Exchange {
  readonly request: SentRequest;
  readonly member: Member;
  /** Passes the request to the node, or a copy to another. It rejects like `fetch`. */
  readonly deliver: (to?: Member, closed?: AbortSignal) => Promise<Response>;
}

/** Decides what happens to a request, and what its client gets. `undefined` lets it pass. */
export type Interference = (exchange: Exchange) => Promise<Response> | undefined;

export const badGateway = (): Response => new Response('', { status: 502 });

/** The way between clients and the nodes' front end. */
export class ClientNetwork {
  /** A line for each request that a node has got. */
  readonly log: string[] = [];
  batchCount = 0;
  readonly #cluster: SimulatedCluster;
  readonly #frontEnd: FrontEnd;
  readonly #random: SeededRandom;
  readonly #trace: Trace;

  constructor(cluster: SimulatedCluster, frontEnd: FrontEnd, random: SeededRandom, trace: Trace) {
    this.#cluster = cluster;
    this.#frontEnd = frontEnd;
    this.#random = random;
    this.#trace = trace;
  }

  /** A new client that runs next to the node `home`. */
  client(
    home: Member,
    endpoints: readonly string[],
    namespace: string,
    interfere?: Interference,
    timeoutMs?: number,
  ): MeridianClient {
    const fetch = this.fetchFrom(home, interfere);
    const network: Network = {
      transportTo: (endpoint) => new FetchTransport(endpoint, fetch),
      bypassesFetch: true,
      close: () => Promise.resolve(),
    };
    const options = { endpoints, timeoutMs, namespace, [NETWORK]: network };
    return new MeridianClient(options);
  }

  /** The `fetch` of a client that runs next to the node `home`. */
  fetchFrom(home: Member, interfere?: Interference): typeof fetch {
    return (url, init) =>
      new Promise((resolve, reject) => {
        const signal = init?.signal ?? undefined;
        signal?.throwIfAborted();
        signal?.addEventListener('abort', () => reject(signal.reason as Error));
        const request = requestOf(url, init);
        // As with `fetch`, the signal also ends a body that is still arriving.
        const abortable = (response: Response): Response =>
          signal && response.body && response.headers.has('transfer-encoding')
            ? new Response(response.body.pipeThrough(new TransformStream(), { signal, preventCancel: true }), response)
            : response;
        this.#travel(home, request, signal, interfere).then(abortable).then(resolve, reject);
      });
  }

  async #travel(home: Member, request: SentRequest, signal?: AbortSignal, interfere?: Interference): Promise<Response> {
    const { time, network, inUse } = this.#cluster;
    const { origin } = request.url;
    const member = origin === BALANCER ? this.#random.pick(inUse) : inUse.find((one) => endpointOf(one) === origin);
    const travelMs = Math.max(TRAVEL_MS_MIN, network.delayMs(home.name, (member ?? home).name));
    const closed = new AbortController();
    signal?.addEventListener('abort', () => time.at(travelMs, () => closed.abort()));
    await time.sleep(travelMs);
    try {
      if (!member?.process) throw fetchFailure('ECONNREFUSED');
      const deliver: Exchange['deliver'] = (to = member, end) => this.#deliver(to, request, end);
      return await (interfere?.({ request, member, deliver }) ?? this.#deliver(member, request, closed.signal, true));
    } catch (error) {
      if (origin === BALANCER) return badGateway();
      throw error;
    } finally {
      await time.sleep(travelMs);
    }
  }

  async #deliver(member: Member, request: SentRequest, closed?: AbortSignal, isStreamed = false): Promise<Response> {
    const { time } = this.#cluster;
    const { method, url, headers, body = '' } = request;
    const identity = headers['idempotency-key'] ?? headers.accept?.split('=')[1] ?? '';
    const sent = `${Math.round(time.nowMs)} ${member.name} ${method} ${url.pathname}${url.search} ${identity} ${body.toString()}`;
    if (isAutomaticBatch(request)) this.batchCount += 1;
    const at = this.log.push(sent) - 1;
    const response = await this.#frontEnd.send(member, request, closed, isStreamed);
    this.log[at] = `${sent}: ${response.status} ${response.headers.get('etag') ?? ''} at ${Math.round(time.nowMs)}`;
    this.#trace.add(this.log[at]);
    return response;
  }
}
