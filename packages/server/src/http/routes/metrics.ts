import { Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { binaryText } from '../json/writer.ts';
import { optionsOf, serviceOf } from '../request/call.ts';
import { jsonHandler, routeHandler } from '../response/handler.ts';
import { commonHeaders, send } from '../response/send.ts';
import { jsonAnswer, responses } from './responses.ts';
import { NoQuery } from './schemas.ts';

const tags = ['Administration'];

export function metricsRoutes(app: App, http: HttpContext): void {
  app.route({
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
    handler: routeHandler(http, async (_, request, reply) => {
      serviceOf(http, request).permit('monitor', optionsOf(http, request));
      const text = await http.metrics.text();
      send(http, reply.raw, 200, commonHeaders(request.id, http.metrics.contentType), binaryText(text));
    }),
  });
  app.route({
    method: 'GET',
    url: '/admin/metrics',
    schema: {
      tags,
      operationId: 'getMetrics',
      summary: 'Read metrics as JSON',
      querystring: NoQuery,
      response: responses({ 200: jsonAnswer('All metrics.', Type.Unknown()) }),
    },
    handler: jsonHandler(http, async (service, options) => {
      service.permit('monitor', options);
      return { body: await http.metrics.json() };
    }),
  });
}
