// `GET /admin/history`: a node's statistics for the last hour, and its recent events.

import { Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { jsonResponse, responses } from './responses.ts';
import { mapOf, model, NoQuery, nullable, stringEnum } from './schemas.ts';

const HistoryPeriod = model('HistoryPeriod', {
  endMs: Type.Integer(),
  lengthMs: Type.Integer(),
  operations: Type.Integer({ description: 'Completed key operations, whatever their outcome.' }),
  failed: Type.Integer({ description: 'Operations with a status of 500 or above.' }),
  refused: Type.Integer({ description: 'Requests rejected by a limit. Not counted as operations.' }),
  meanMs: nullable(Type.Number({ description: 'Null if there were no operations.' })),
  p99Ms: nullable(Type.Number({ description: 'The 99th percentile of latency. Capped at 10000.' })),
  lagMs: mapOf(Type.Number(), {
    title: 'LagByRegion',
    description: 'The highest lag to each region whose lag is known.',
  }),
});
const HistoryEvent = model('HistoryEvent', {
  atMs: Type.Integer(),
  kind: stringEnum(['problem', 'recovery', 'change']),
  text: Type.String({ description: 'A human-readable message. Its wording may change.' }),
});
const NodeHistory = model('NodeHistory', {
  node: Type.String(),
  nowMs: Type.Integer({
    description: "The current time on the node's clock. All times in the response use this clock.",
  }),
  periods: Type.Array(HistoryPeriod, { description: 'One entry per ten seconds, oldest first.' }),
  events: Type.Array(HistoryEvent, { description: 'Newest first.' }),
});

export function historyRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/history',
    schema: {
      tags: ['Administration'],
      operationId: 'getHistory',
      summary: "Read this node's statistics for the last hour and its recent events",
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('The history retained since the node started.', NodeHistory) }),
    },
    respond: (service, options) => {
      service.permit('monitor', options);
      return { body: { node: service.node, ...http.history.read() } };
    },
  });
}
