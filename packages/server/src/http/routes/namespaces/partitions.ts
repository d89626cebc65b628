// The route that lists the partitions that this node serves locally, so that clients can route requests without an
// extra hop.

import { Type } from 'typebox';
import type { App, HttpContext } from '../../http-context.ts';
import { namespaceFromPath } from '../../request/call.ts';
import { jsonRoute } from '../../response/typed-route.ts';
import { jsonResponse, responses } from '../responses.ts';
import { model, NamespaceParams, NoQuery, OptionsHeaders } from '../schemas.ts';
import { PartitionBy } from './render-namespace.ts';

const Partitions = model('HeldPartitions', {
  id: Type.String({
    description:
      'The partition of a key is the top 10 bits of the XXH3-64 of this id, a zero byte, and the part of the key that `partitionBy` names.',
  }),
  partitionBy: Type.Optional(PartitionBy),
  region: Type.String(),
  held: Type.String({
    description:
      'One digit for each of the 1,024 partitions: 1 if this node serves the partition locally, otherwise 0. In an eventual namespace, only the deciding replica of each region does.',
  }),
});

export function partitionsRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/namespaces/:ns/partitions',
    schema: {
      tags: ['Namespaces'],
      operationId: 'getPartitions',
      summary: 'Show which keys this node serves without forwarding',
      description: 'Any node accepts any request. Routing a request to a node that holds its key only saves a hop.',
      params: NamespaceParams,
      querystring: NoQuery,
      headers: OptionsHeaders,
      response: responses({ 200: jsonResponse('The partitions of this node.', Partitions) }, ['NAMESPACE_NOT_FOUND']),
    },
    respond: async (service, options, request) => {
      const { id, partitionBy, region, held } = await service.status.partitions(namespaceFromPath(request), options);
      return { body: { id, partitionBy, region, held: held.map(Number).join('') } };
    },
  });
}
