// How the client sends HTTP requests in Node.js: through shared connection pools of undici, the library behind Node's
// `fetch`. The build for browsers and edge runtimes replaces this file with `no-node-network.ts`.

import { BoundedMap } from '../../../core/src/base/bounded-map.ts';
import type { HttpResponse } from '../http/messages.ts';
import { SLOW_MS } from '../http/retry-policy.ts';
import { isFetchUntouched } from '../runtime/platform.ts';
import { isInNextJs } from '../runtime/runtimes.ts';
import type { Certificates } from './certificates.ts';
import { dispatch } from './dispatch.ts';
import { FetchTransport } from './fetch-transport.ts';
import { Pool } from './pool.ts';
import { SharingTransport } from './sharing-transport.ts';
import type { Exchange, Network, NoResponse, OutgoingRequest, Transport } from './transport.ts';
import { type Dispatcher, dispatcherForOtherVersion, hasUndici, isDispatcherUntouched } from './undici.ts';

/** The `fetch` that a client would use in any other runtime. */
export interface FetchChoice {
  readonly fetch: typeof fetch;
  /** Whether `fetch` is or calls the global function. */
  readonly isGlobal: boolean;
  /** Whether the application passed `fetch` as an option, even if it is the global one. It then gets all requests. */
  readonly isFromApplication: boolean;
  /** From the options `ca` and `clientCertificate`. If set, `fetch` is the client's own, which uses them for https. */
  readonly certificates?: Certificates | undefined;
}

/** The shared pools, by certificates and origin. An evicted pool remains in use by its existing clients. */
const pools = new BoundedMap<string, Pool>(1_000);

/** Returns `undefined` outside Node.js. */
export function nodeNetwork(choice: FetchChoice, sharesRequests = false): Network | undefined {
  return hasUndici() ? new NodeNetwork(choice, sharesRequests) : undefined;
}

class NodeNetwork implements Network {
  readonly #choice: FetchChoice;
  readonly #sharesRequests: boolean;
  readonly #transports: NodeTransport[] = [];

  constructor(choice: FetchChoice, sharesRequests: boolean) {
    this.#choice = choice;
    this.#sharesRequests = sharesRequests;
  }

  transportTo(endpoint: string): Transport {
    const transport = new NodeTransport(endpoint, this.#choice);
    this.#transports.push(transport);
    // A tracer expects a request per call, in that call's async context.
    const tracing = process.getBuiltinModule('node:diagnostics_channel').channel('undici:request:create');
    const isAllowed = (): boolean => !tracing.hasSubscribers && transport.isDirect;
    return this.#sharesRequests ? new SharingTransport(transport, isAllowed) : transport;
  }

  get bypassesFetch(): boolean {
    return this.#transports.every((transport) => transport.isDirect);
  }

  async close(): Promise<void> {
    await Promise.all(this.#transports.splice(0).map((transport) => transport.close()));
  }
}

/** Chooses between undici's `dispatch` and `fetch` per request, because frameworks and mocks can replace `fetch` at any time. */
class NodeTransport implements Transport {
  readonly #origin: string;
  readonly #pathPrefix: string;
  readonly #pool: Pool;
  readonly #fetchTransport: Transport;
  readonly #mayBypassFetch: boolean;
  readonly #hasCertificates: boolean;

  constructor(endpoint: string, { fetch: send, isGlobal, isFromApplication, certificates }: FetchChoice) {
    const { origin, protocol } = new URL(endpoint);
    const tlsCertificates = protocol === 'https:' ? certificates : undefined;
    const name = `${tlsCertificates?.id ?? ''} ${origin}`;
    this.#pool = pools.get(name) ?? new Pool(tlsCertificates?.secureContext);
    pools.set(name, this.#pool);
    this.#pool.clientCount += 1;
    this.#origin = origin;
    this.#pathPrefix = endpoint.slice(origin.length);
    this.#hasCertificates = tlsCertificates !== undefined;
    // A URL such as `http://user:password@host` does not begin with its origin. It goes to `fetch`, which rejects it.
    this.#mayBypassFetch = !isFromApplication && endpoint.startsWith(origin);
    // The pool is passed only to the global `fetch`. With certificates, `send` calls that for an http endpoint.
    this.#fetchTransport = new FetchTransport(
      endpoint,
      isGlobal || (certificates && !tlsCertificates) ? this.#withPool(send) : send,
      isGlobal,
    );
  }

  /**
   * Whether requests currently bypass `fetch`, and use undici's faster `dispatch`. They do not if a framework, mock or
   * proxy has replaced the global `fetch` or its dispatcher, unless they need certificates, and so use neither.
   */
  get isDirect(): boolean {
    if (!this.#mayBypassFetch) return false;
    return (this.#hasCertificates || (isFetchUntouched() && isDispatcherUntouched())) && this.#pool.open();
  }

  send(request: OutgoingRequest): Exchange {
    const pool = this.#pool;
    const exchange =
      !request.isStream && this.isDirect
        ? dispatch(request.wantsNewConnection ? pool.singleUse : pool, this.#origin, this.#pathPrefix, request)
        : this.#fetchTransport.send(request);
    // `activityCounter` is a counter that rises with each response in the pool. If this request's connection breaks or
    // hangs and the counter has not moved, `onConnectionFailed` assumes that the pool's other connections are dead too,
    // and replaces them.
    const [{ activityCounter }, sentAtMs] = [pool, performance.now()];
    let isAborted = false;
    const onResponse = (response: HttpResponse): HttpResponse => {
      pool.onResponse();
      return response;
    };
    const onFailure = (error: NoResponse): never => {
      // An aborted request counts as hung if it had waited for `SLOW_MS`. Any other failure counts as a broken
      // connection, unless the request was never sent.
      if (isAborted ? performance.now() - sentAtMs >= SLOW_MS : error.failure.wasSent)
        pool.onConnectionFailed(activityCounter);
      throw error;
    };
    const abort = (): void => {
      isAborted = true;
      exchange.abort();
    };
    return { response: exchange.response.then(onResponse, onFailure), abort };
  }

  /**
   * Passes the pool to the global `fetch` as the option `dispatcher`, so that the pool's HTTP version and idle timeout
   * apply. An application may have wrapped `fetch` to pass `{ dispatcher: proxy, ...init }`. The option is therefore
   * not enumerable, so that it does not override that proxy. Next.js is the exception: its wrapper copies the options
   * but sets no dispatcher, so there the option is enumerable.
   */
  #withPool(send: typeof fetch): typeof fetch {
    const pool = this.#pool;
    const poolDispatcher: Dispatcher = {
      dispatch: (options, handler) => {
        pool.openForFetch();
        return (dispatcherForOtherVersion(handler) ?? pool).dispatch(options, handler);
      },
    };
    return (input, init = {}) => {
      if (!isDispatcherUntouched()) return send(input, init);
      const set = (value: unknown) =>
        Object.defineProperty(init, 'dispatcher', { value, enumerable: true, writable: true });
      const option = { get: () => poolDispatcher, set, configurable: true, enumerable: isInNextJs() };
      return send(input, Object.defineProperty(init, 'dispatcher', option));
    };
  }

  async close(): Promise<void> {
    this.#pool.clientCount -= 1;
    if (this.#pool.clientCount === 0) await this.#pool.close();
  }
}
