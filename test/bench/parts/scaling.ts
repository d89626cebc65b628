import { partitionOf } from '@meridian/client/partition';
import { HttpClient } from '../http-client.ts';
import { type Server, startNode, startRegion } from '../servers.ts';
import { KEYS, keyOf, type LoadRequest, loadRequest } from '../workload.ts';
import type { Part } from './part.ts';
import { fill, loadSides, rateFigure } from './throughput.ts';

const side = { kind: 'put', connections: 128 } as const;

/**
 * Compares a region of two stores with one store. The TypeScript client would take more processor time than the nodes, so the load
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
    for (const { servers, ...load } of [sides.one, sides.any])
      await context.load.run({ ...load, urls: servers.map(({ url }) => url), seconds: context.options.warmUpSeconds });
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
  const http = new HttpClient(1);
  const numbers = Array.from({ length: KEYS }, (_none, at) => at);
  const shares: number[][] = [];
  for (const { url } of servers) {
    const { id, held } = await http.json<{ id: string; held: string }>('GET', `${url}/namespaces/default/partitions`);
    shares.push(numbers.filter((at) => held[partitionOf(id, keyOf(at)) ?? -1] === '1'));
  }
  http.close();
  const count = Math.min(...shares.map(({ length }) => length));
  return shares.flatMap((share) => share.slice(0, count).map((at) => loadRequest('put', at)));
}
