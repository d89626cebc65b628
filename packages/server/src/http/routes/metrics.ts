// The metrics routes: Prometheus text at `/metrics`, and JSON or a summary at `/admin/metrics`.

import { type Static, Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { binaryText } from '../json/writer.ts';
import { parseRequestOptions, serviceForCaller } from '../request/call.ts';
import { commonHeaders, JSON_TYPE, send } from '../response/send.ts';
import { rawRoute } from '../response/typed-route.ts';
import { jsonResponse, responses } from './responses.ts';
import { CacheUse, mapOf, model, NoQuery, NullableNumber, nullable, strictObject, stringEnum } from './schemas.ts';

const tags = ['Administration'];

const LatencySummary = model(
  'LatencySummary',
  { mean: NullableNumber, p50: NullableNumber, p95: NullableNumber, p99: NullableNumber },
  { description: 'Null without operations. Percentiles are rounded up to a histogram bucket, and are at most 10000.' },
);
const RecentActivity = model('RecentActivity', {
  seconds: Type.Integer({ description: 'The time covered: 60 to 70 seconds, or less after a start.' }),
  operations: Type.Integer({ description: 'Completed key operations, including those with an error.' }),
  operationsPerSecond: Type.Number(),
  latencyMs: LatencySummary,
  failed: Type.Integer({ description: 'Operations with a status of 500 or above.' }),
  refused: Type.Integer({ description: 'Requests rejected by a rate limit or overload. Not counted as operations.' }),
  errors: mapOf(Type.Integer(), {
    title: 'ErrorCounts',
    description: 'Operations by error code, including client errors.',
  }),
});
export const MetricsSummary = model('MetricsSummary', {
  node: Type.String(),
  region: Type.String(),
  engine: Type.Optional(Type.String({ description: '`leveldb` or `postgres`.' })),
  uptimeSeconds: Type.Integer(),
  operationsTotal: Type.Integer({ description: 'Key operations since the node started.' }),
  lastMinute: RecentActivity,
  cache: Type.Optional(nullable(CacheUse)),
  replicationLagMs: mapOf(NullableNumber, {
    title: 'CurrentLagByRegion',
    description: 'The highest current lag to each region. Null if unknown.',
  }),
  unreachablePeers: Type.Array(Type.String()),
  keys: nullable(Type.Integer({ description: 'Keys with a value in this store. Null until counted after a start.' })),
  dataBytes: nullable(Type.Integer({ description: 'The size of these keys and their values.' })),
  memoryBytes: Type.Integer({ description: 'Resident memory of the process.' }),
});
export type MetricsSummary = Static<typeof MetricsSummary>;

const MetricsQuery = strictObject({
  format: Type.Optional(
    stringEnum(['series', 'summary'], {
      description:
        '`summary` returns rates, latency, errors, lag, keys and memory. `series`, the default, returns every metric.',
    }),
  ),
});

export function metricsRoutes(app: App, http: HttpContext): void {
  rawRoute(app, http, {
    method: 'GET',
    url: '/metrics',
    schema: {
      tags,
      operationId: 'getPrometheusMetrics',
      summary: 'Read metrics in the Prometheus format',
      querystring: NoQuery,
      response: responses({
        200: { description: 'All metrics.', content: { 'text/plain': { schema: Type.String() } } },
      }),
    },
    respond: async (_, request, reply) => {
      serviceForCaller(http, request).permit('monitor', parseRequestOptions(http, request));
      const text = await http.metrics.text();
      send(http, reply.raw, 200, commonHeaders(request.id, http.metrics.contentType), binaryText(text));
    },
  });
  rawRoute(app, http, {
    method: 'GET',
    url: '/admin/metrics',
    schema: {
      tags,
      operationId: 'getMetrics',
      summary: 'Read metrics as JSON, or a short summary',
      querystring: MetricsQuery,
      // The response schema is `Unknown`, because a union would change this call's return type in generated clients.
      response: responses({
        200: jsonResponse('All metrics, or a `MetricsSummary` with `format=summary`.', Type.Unknown()),
      }),
    },
    respond: async (_, request, reply) => {
      serviceForCaller(http, request).permit('monitor', parseRequestOptions(http, request));
      const { format = 'series' } = request.query;
      const body = await http.metrics.json(format);
      // The summary is indented, because people read it in a terminal.
      const text = binaryText(format === 'summary' ? `${JSON.stringify(body, null, 2)}\n` : JSON.stringify(body));
      http.responseBudget.admit(reply.raw, text.length);
      send(http, reply.raw, 200, commonHeaders(request.id, JSON_TYPE), text);
    },
  });
}
