import { parseWriteId } from '@meridian/core/base/write-id';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { BALANCER, badGateway, type Exchange } from '../../http/client-network.ts';
import { fetchFailure, isOuterRequest } from '../../http/messages.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';

/** Longer than a client waits before it asks another node. */
const DELAY_MS_MAX = 5_000;
/** About as long as a strong write takes. */
const BREAK_WITHIN_MS = 100;

const reset = (): Promise<never> => Promise.reject(fetchFailure('ECONNRESET'));
const silence = (): Promise<never> => new Promise(() => undefined);
const ignore = (): void => undefined;

/** What networks, proxies and runtimes do to the requests of a client. */
export class Troubles {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #underWay: Promise<unknown>[] = [];
  /** Requests that arrive only after all calls have ended. */
  readonly #stuck: Exchange[] = [];
  /** The shared requests that a gateway has forwarded and then rejected. */
  readonly #rejectedBodies: string[] = [];

  constructor(cluster: SimulatedCluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  any(exchange: Exchange): Promise<Response> {
    const { deliver, request } = exchange;
    // A gateway may reject a response too. For other requests, and behind a load balancer, that is a known limitation.
    if (isOuterRequest(request) && request.url.origin !== BALANCER && this.#random.chance(0.3)) {
      this.#rejectedBodies.push(String(request.body));
      return deliver().then(() => new Response('', { status: 403 }));
    }
    // So is a resend of such a write that is held up until its node has restarted.
    const [writeId] = /write-id=[\w.]+/.exec(request.headers.accept ?? '') ?? [];
    if (writeId && this.#rejectedBodies.some((body) => body.includes(writeId))) return deliver();
    return this.#random.pick<() => Promise<Response>>([
      () => this.#noResponse(),
      () => deliver().then(() => this.#noResponse()),
      () => this.breakConnection(exchange),
      () => this.#hold(exchange),
      () => this.#hold(exchange),
      () => this.#delay().then(() => deliver().catch(reset)),
      () => deliver().finally(() => this.#delay()),
      () => this.#duplicate(exchange),
      () => this.#replay(exchange),
    ])();
  }

  /** The node gets the request, and the connection breaks while the node works on it, or when it responds. */
  async breakConnection({ deliver, member }: Exchange): Promise<never> {
    const closed = new AbortController();
    const handled = deliver(member, closed.signal).catch(ignore);
    await (this.#random.chance(0.5) ? handled : this.#cluster.time.sleep(this.#random.between(0, BREAK_WITHIN_MS)));
    closed.abort();
    return reset();
  }

  /** Resolves when the nodes have responded to all requests that were held back. */
  async deliverRest(): Promise<void> {
    await Promise.all([...this.#underWay, ...this.#stuck.splice(0).map(({ deliver }) => deliver().catch(ignore))]);
  }

  #noResponse(): Promise<Response> {
    return this.#random.pick([reset, reset, async () => badGateway(), silence])();
  }

  /** The client learns nothing, and the request arrives later. */
  #hold(exchange: Exchange): Promise<Response> {
    if (this.#random.chance(0.2)) this.#stuck.push(exchange);
    else this.#later(() => exchange.deliver());
    return this.#noResponse();
  }

  /** The node gets the request twice at once, and the client gets the second response. */
  #duplicate({ deliver }: Exchange): Promise<Response> {
    this.#underWay.push(deliver().catch(ignore));
    return deliver();
  }

  /**
   * A proxy repeats a request that has succeeded. It stays within the known limitation "A resent write can be applied twice": only a
   * write that has a ticket and has changed its key goes to another process than the first time.
   */
  async #replay({ request, member, deliver }: Exchange): Promise<Response> {
    const { process } = member;
    const response = await deliver();
    const { results = [] } = (await response
      .clone()
      .json()
      .catch(() => ({}))) as { results?: { status: number }[] };
    if (isOuterRequest(request) || !response.ok || results.some(({ status }) => status >= 400)) return response;
    const hasTicket = parseWriteId(request.headers.accept ?? '', '')?.ticket && response.headers.has('meridian-ticket');
    if (hasTicket && request.url.searchParams.get('method') !== 'DELETE')
      this.#later(() => deliver(this.#random.pick(this.#cluster.inUse)));
    else this.#later(async () => member.process === process && deliver());
    return response;
  }

  #later(send: () => Promise<unknown>): void {
    this.#underWay.push(this.#delay().then(send).catch(ignore));
  }

  #delay(): Promise<void> {
    return this.#cluster.time.sleep(this.#random.between(0, this.#random.pick([5, 300, DELAY_MS_MAX])));
  }
}
