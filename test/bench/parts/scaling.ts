import { keysHeldBy } from '../held-keys.ts';
import { type Server, startNode, startRegion } from '../servers.ts';
import { CLIENT_HEADERS, type LoadRequest, loadRequest } from '../workload.ts';
import type { Part } from './part.ts';
import { fill, loadSides, rateFigure } from './throughput.ts';

const side = { kind: 'put', connections: 128 } as const;

/**
 * Compares a region of two stores with one store. The TypeScript client would take more CPU time than the nodes, so the load
 * generator sends each request where that client would.
 */
export const scalingPart: Part = async (context) => {
  const one = await startNode(context.session);
  const two = await startRegion(context.session, [{ store: './us-1' }, { store: './us-2' }]);
  try {
    context.say('PUT on two stores and on one');
    await fill(one.url);
    const sides = {
      one: { ...side, servers: [one] },
      routed: { ...side, servers: two, requests: await routedTo(two) },
      any: { ...side, servers: two },
    };
    const results = await loadSides(context, sides);
    const beside = { what: 'one store', results: results.one };
    return [
      rateFigure('scaling', 'PUT on two stores, each key to its node', results.routed, beside, { atLeast: 1.2 }),
      rateFigure('scaling', 'PUT on two stores, any key to any node', results.any, beside, { atLeast: 0.9 }),
    ];
  } finally {
    await Promise.all([one, ...two].map((server) => server.stop()));
  }
};

/** The same number of requests for each server, one server after the other. */
async function routedTo(servers: readonly Server[]): Promise<readonly LoadRequest[]> {
  const shares = await keysHeldBy(
    servers.map(({ url }) => url),
    'default',
  );
  const count = Math.min(...shares.map(({ length }) => length));
  return shares.flatMap((share) =>
    share.slice(0, count).map((at) => ({ ...loadRequest('put', at), headers: CLIENT_HEADERS })),
  );
}
