// The read-only administration routes: regions, hash rings, key placement, and slow requests.

import { DEFAULT_NAMESPACE } from '@meridian/core/cluster/placement/namespace';
import { Type } from 'typebox';
import { checkKey } from '../../admission/check-key.ts';
import type { App, HttpContext } from '../http-context.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { jsonResponse, responses } from './responses.ts';
import {
  CacheUse,
  Consistency,
  model,
  NodeProblems,
  NodeWarnings,
  NoQuery,
  NullableNumber,
  nullable,
  strictObject,
} from './schemas.ts';

const NodeLoad = model('NodeLoad', {
  cpuPercent: nullable(
    Type.Number({ description: 'The CPU time of the process in the last minute. 100 is one core.' }),
  ),
  memoryBytes: nullable(Type.Number({ description: 'The resident memory of the process.' })),
  bytesFree: nullable(Type.Number({ description: "The free space on the store's disk. Null for PostgreSQL." })),
  operationsPerSecond: nullable(
    Type.Number({ description: "The key operations of the node's clients in the last minute." }),
  ),
});
const RegionNode = model('NodeStatus', {
  name: Type.String(),
  http: Type.String(),
  store: Type.String(),
  version: nullable(Type.String()),
  reachable: Type.Boolean(),
  rttMs: NullableNumber,
  lagMs: NullableNumber,
  keys: NullableNumber,
  bytes: NullableNumber,
  load: nullable(NodeLoad),
  engine: nullable(Type.String({ description: '`leveldb` or `postgres`. Null if unknown.' })),
  cache: nullable(CacheUse),
  state: nullable(Type.String({ description: "As in the node's health report. Null if unknown." })),
  problems: NodeProblems,
  warnings: NodeWarnings,
  unreachable: nullable(Type.Array(Type.String(), { description: 'The stores that this node cannot reach directly.' })),
  troubledLinks: Type.Array(
    model('TroubledLink', {
      to: Type.String(),
      fullForSeconds: Type.Integer({ description: 'How long bulk data has been waiting for the link, or 0.' }),
      via: nullable(Type.String({ description: 'The node that relays the connection while the direct link is down.' })),
    }),
  ),
});
const Region = model('RegionStatus', {
  name: Type.String(),
  latitude: Type.Number(),
  longitude: Type.Number(),
  nodes: Type.Array(RegionNode),
  reachable: Type.Boolean(),
  rttMs: NullableNumber,
  lagMs: NullableNumber,
  keys: NullableNumber,
  bytes: NullableNumber,
});
const Ring = model('KeyPlacement', {
  key: Type.String(),
  namespace: Type.String(),
  partition: Type.Integer(),
  placement: Type.Unknown(),
  preferenceList: Type.Array(
    model('KeyReplica', {
      store: Type.String(),
      region: Type.String(),
      nodes: Type.Array(Type.String()),
      reachable: Type.Boolean(),
      // A human-readable explanation of why the placement chose this store.
      why: Type.String(),
    }),
  ),
});
const partitionList = (description: string) => Type.Array(Type.Integer(), { description });
const RingStore = model('RingStore', {
  name: Type.String(),
  owned: partitionList('The partitions in `held` of which the store is the first replica in its region.'),
  held: partitionList('The partitions that the store holds, once any running layout change has ended.'),
  arriving: partitionList('The partitions that the store gains in the running layout change.'),
  leaving: partitionList('The partitions that the store loses in the running layout change.'),
});
const RegionRings = model('RegionRings', {
  namespace: Type.String(),
  partitions: Type.Integer({ description: 'The number of partitions on each ring.' }),
  regions: Type.Array(model('RegionRing', { name: Type.String(), stores: Type.Array(RingStore) })),
});

const SlowRequest = model('SlowRequest', {
  requestId: Type.String(),
  traceId: Type.Optional(Type.String({ description: 'From the `traceparent` header, if the request had one.' })),
  atMs: Type.Integer({ description: 'When the operation ended.' }),
  operation: Type.String(),
  namespace: nullable(Type.String()),
  level: Consistency,
  outcome: Type.String({ description: '`ok`, or the error code.' }),
  tookMs: Type.Number(),
  count: Type.Integer({
    description: 'The number of similar slow operations with this id. This entry is the slowest.',
  }),
  // A receipt is the trace of one operation that a client can request with `Meridian-Receipt`. Each hop is one call to
  // another node: `round` counts the sequential rounds of calls, `atMs` is the call's offset, and `ms` its duration.
  hops: Type.Array(
    model('Hop', {
      node: Type.String(),
      region: Type.String(),
      round: Type.Integer(),
      atMs: Type.Number(),
      ms: Type.Number(),
    }),
    { description: 'The other nodes that the operation waited for, as in a receipt. Empty for most errors.' },
  ),
});

const tags = ['Administration'];

export function adminRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/regions',
    schema: {
      tags,
      operationId: 'getRegions',
      summary: 'List regions with their nodes, latency, lag and size',
      querystring: NoQuery,
      response: responses({
        200: jsonResponse('All regions, as seen by this node.', model('RegionList', { regions: Type.Array(Region) })),
      }),
    },
    respond: async (service, options) => ({
      body: { regions: await service.status.regions(options) },
    }),
  });
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/rings',
    schema: {
      tags,
      operationId: 'getRings',
      summary: 'List the partitions of each store, by region',
      querystring: strictObject({ namespace: Type.Optional(Type.String({ default: DEFAULT_NAMESPACE })) }),
      response: responses({ 200: jsonResponse('The ring of each region.', RegionRings) }, ['NAMESPACE_NOT_FOUND']),
    },
    respond: async (service, options, request) => {
      const { namespace = DEFAULT_NAMESPACE } = request.query;
      return { body: await service.status.rings(namespace, options) };
    },
  });
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/requests',
    schema: {
      tags,
      operationId: 'getSlowRequests',
      summary: 'List the slowest key operations on this node',
      querystring: NoQuery,
      response: responses({
        200: jsonResponse(
          'Operations of the last 15 minutes, slowest first.',
          model('SlowRequestList', { requests: Type.Array(SlowRequest) }),
        ),
      }),
    },
    respond: (service, options) => ({ body: { requests: service.slowRequests.list(options) } }),
  });
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/ring',
    schema: {
      tags,
      operationId: 'getRing',
      summary: 'Show which stores hold a key, and why',
      querystring: strictObject({
        key: Type.String(),
        namespace: Type.Optional(Type.String({ default: DEFAULT_NAMESPACE })),
      }),
      response: responses({ 200: jsonResponse("The key's partition and its replicas, nearest first.", Ring) }, [
        'INVALID_KEY',
        'NAMESPACE_NOT_FOUND',
      ]),
    },
    respond: async (service, options, request) => {
      const { key, namespace } = request.query;
      const body = await service.status.ring(namespace ?? DEFAULT_NAMESPACE, checkKey(key), options);
      return { body };
    },
  });
}
