import type { MeridianClient } from '@meridian/client/client';
import type { Dependencies } from '../dependencies.ts';
import { type ClientFlags, clientAt, clientOf } from './client.ts';

interface NodeClient {
  readonly name: string;
  readonly client: MeridianClient;
}

/**
 * Returns a client for each node, at the node's own address. `respondingNode` is the node that responded at
 * the endpoint. The endpoint may be a load balancer, so it is used for that node only if there is no other
 * node, or if the node is not reachable at its own address, as behind a tunnel.
 */
export function clientsOfNodes(
  nodes: readonly { readonly name: string; readonly http: string }[],
  respondingNode: string,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<readonly NodeClient[]> {
  const named = clientOf(flags, dependencies);
  const { protocol } = new URL(named.endpoint);
  const clientFor = async (name: string, http: string): Promise<MeridianClient> => {
    const own = clientAt(`${protocol}//${http}`, flags, dependencies);
    if (name !== respondingNode || own.endpoint === named.endpoint) return own;
    const health = nodes.length === 1 ? undefined : await own.health().catch(() => undefined);
    return health?.node === name ? own : named;
  };
  return Promise.all(nodes.map(async ({ name, http }) => ({ name, client: await clientFor(name, http) })));
}
