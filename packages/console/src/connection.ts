import { MeridianClient } from '@meridian/client/client';
import { parseResponse } from './keys/stored-json.ts';
import { fetchAndSetClock } from './node-clock.ts';

/** The base URL of the node's API. A proxy may have added a path before `/console/`. */
export function endpointOf({ origin, pathname }: Pick<Location, 'origin' | 'pathname'>): string {
  return origin + pathname.replace(/\/console\/?$/, '');
}

/** The console's connection to one node. The token is kept only in this object: never in a URL, a cookie or browser storage. */
export class Connection {
  readonly endpoint: string;
  readonly token: string | undefined;
  readonly #clients = new Map<string, MeridianClient>();
  readonly #connectionsByEndpoint = new Map<string, Connection>();

  constructor(endpoint: string, token?: string) {
    this.endpoint = endpoint;
    this.token = token;
  }

  /** A connection to another node, with the same token. */
  forEndpoint(endpoint: string): Connection {
    const other = this.#connectionsByEndpoint.get(endpoint) ?? new Connection(endpoint, this.token);
    this.#connectionsByEndpoint.set(endpoint, other);
    return other;
  }

  /** One client per namespace, so that each keeps its session. */
  client(namespace = 'default'): MeridianClient {
    const cachedClient = this.#clients.get(namespace);
    if (cachedClient) return cachedClient;
    const { endpoint, token } = this;
    const client = new MeridianClient({ endpoint, namespace, token, parse: parseResponse, fetch: fetchAndSetClock });
    this.#clients.set(namespace, client);
    return client;
  }
}
