import type { MeridianClient } from '@meridian/client/client';
import type { Dependencies } from '../dependencies.ts';
import { type ClientFlags, clientAt, clientOf } from './client.ts';

interface NodeClient {
  readonly name: string;
  readonly client: MeridianClient;
}

/**
 * Returns a client for each node. Each client normally uses the node's own address, because the configured endpoint
 * may be a load balancer. The exception is `respondingNode`, the node that responded at the endpoint: its client uses
 * the endpoint if it is the only node, or if it is not reachable at its own address, as behind a tunnel.
 */
export function clientsOfNodes(
  nodes: readonly { readonly name: string; readonly http: string }[],
  respondingNode: string,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<readonly NodeClient[]> {
  const endpointClient = clientOf(flags, dependencies);
  const { protocol } = new URL(endpointClient.endpoint);
  const clientFor = async (name: string, http: string): Promise<MeridianClient> => {
    const directClient = clientAt(`${protocol}//${http}`, flags, dependencies);
    if (name !== respondingNode || directClient.endpoint === endpointClient.endpoint) return directClient;
    const health = nodes.length === 1 ? undefined : await directClient.health().catch(() => undefined);
    return health?.node === name ? directClient : endpointClient;
  };
  return Promise.all(nodes.map(async ({ name, http }) => ({ name, client: await clientFor(name, http) })));
}
