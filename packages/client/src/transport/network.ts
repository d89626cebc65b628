// Chooses a client's network implementation from its options and the runtime: Node's connection pools, or plain `fetch`.

import type { ClientOptions } from '../api/options.ts';
import { platformFetch } from '../runtime/platform.ts';
import { getOrCreateCertificates } from './certificates.ts';
import { fetchOverTls } from './fetch-over-tls.ts';
import { FetchTransport } from './fetch-transport.ts';
import { type FetchChoice, nodeNetwork } from './node-network.ts';
import type { Network } from './transport.ts';

/** The internal option with which the simulator supplies the network. */
export const NETWORK: unique symbol = Symbol('network');

type Options = Pick<ClientOptions, 'fetch' | 'ca' | 'clientCertificate'> & { readonly [NETWORK]?: Network };

/** @throws TypeError if a certificate cannot be used */
export function networkFor(options: Options, sharesRequests = false): Network {
  const choice = chooseFetch(options);
  return options[NETWORK] ?? nodeNetwork(choice, sharesRequests) ?? fetchNetwork(choice.fetch, choice.isGlobal);
}

/** A network that sends every request through `fetch`. */
export function fetchNetwork(fetchFunction: typeof fetch, isGlobal = fetchFunction === globalThis.fetch): Network {
  return {
    transportTo: (endpoint) => new FetchTransport(endpoint, fetchFunction, isGlobal),
    bypassesFetch: false,
    close: () => Promise.resolve(),
  };
}

/** Resolves the global `fetch` per request, because frameworks and mocks replace it after the client is created. */
const globalFetch: typeof fetch = (input, init) => platformFetch()(input, init);

/**
 * Picks the `fetch` to use. `isFromApplication`: the application supplied it. `isGlobal`: it is or calls the global
 * `fetch`.
 */
function chooseFetch({ fetch: customFetch, ca, clientCertificate }: Options): FetchChoice {
  if (ca === undefined && clientCertificate === undefined)
    return {
      fetch: customFetch ?? globalFetch,
      isGlobal: customFetch === undefined || customFetch === globalThis.fetch,
      isFromApplication: customFetch !== undefined,
    };
  if (customFetch)
    throw new TypeError(
      `Pass either \`${ca === undefined ? 'clientCertificate' : 'ca'}\` or \`fetch\`, not both. With a custom \`fetch\`, configure the certificates in that \`fetch\`.`,
    );
  const tls = { ca, clientCertificate };
  return {
    fetch: fetchOverTls(tls),
    isGlobal: false,
    isFromApplication: false,
    certificates: getOrCreateCertificates(tls),
  };
}
