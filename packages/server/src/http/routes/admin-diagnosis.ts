// The HTTP routes for diagnosing a node: machine metrics, hot keys, and a test alert.

import { Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { jsonResponse, responses } from './responses.ts';
import { model, NoQuery, NullableNumber, nullable } from './schemas.ts';

const NonAtomicCommandCount = model('NonAtomicCount', {
  namespace: Type.String(),
  command: Type.String(),
  count: Type.Integer(),
});
const CpuMetrics = model(
  'CpuFigures',
  {
    cores: Type.Integer({ description: 'The number of CPU cores available to the node.' }),
    idleCores: Type.Number({ description: 'The number of idle cores.' }),
    busyShare: Type.Number({ description: "The fraction of time that the node's event loop was busy." }),
  },
  { description: 'Averages of about the last minute.' },
);
const MachineMetrics = model('MachineFigures', {
  node: Type.String(),
  clockMs: Type.Integer({ description: "The node's own clock." }),
  syncMs: nullable(Type.Number({ description: 'The duration of a disk sync in the directory of an embedded store.' })),
  cpu: nullable(CpuMetrics),
  openFiles: NullableNumber,
  openFilesMax: NullableNumber,
  certificateExpiresAtMs: NullableNumber,
  hasAlertWebhook: Type.Boolean(),
  nonAtomic: Type.Array(NonAtomicCommandCount, {
    description: 'Redis commands that ran non-atomically, in several parts.',
  }),
  files: model(
    'FileDigests',
    { settings: Type.String(), secret: Type.String(), layout: Type.String() },
    { description: 'Digests of the settings and the secret in use, and of the layout in the cluster file.' },
  ),
});
const HotKey = model('BusyKey', { namespace: Type.String(), key: Type.String(), perSecond: Type.Number() });
const TestAlert = model('TestAlert', {
  problem: nullable(Type.String({ description: 'The reason that delivery failed.' })),
});

const tags = ['Administration'];

export function diagnosisRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/machine',
    schema: {
      tags,
      operationId: 'getMachine',
      summary: "Measure this node's clock, CPU, disk and open files",
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('Measurements that do not apply are null.', MachineMetrics) }),
    },
    respond: async (service, options) => {
      service.permit('monitor', options);
      const nonAtomic = service.namespaces.nonAtomic(options);
      return { body: { node: service.node, nonAtomic, ...(await http.machine.stats()) } };
    },
  });
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/busy-keys',
    schema: {
      tags,
      operationId: 'getBusiestKeys',
      summary: 'List the hottest keys on this node',
      description: 'Estimated from samples of the last minute. Includes only keys that the caller may list.',
      querystring: NoQuery,
      response: responses({
        200: jsonResponse('Sorted by request rate, highest first.', model('BusyKeyList', { keys: Type.Array(HotKey) })),
      }),
    },
    respond: (service, options) => ({ body: { keys: service.demand.hottestKeys(options) } }),
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/test-alert',
    // `context` selects the parser for an optional body.
    config: { body: 'context' },
    schema: {
      tags,
      operationId: 'sendTestAlert',
      summary: 'Send a test alert and its resolution to the configured webhook',
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('Whether the webhook accepted both notifications.', TestAlert) }),
    },
    respond: async (service, options) => {
      service.permit('admin', options, 'send test alert');
      return { body: { problem: (await http.machine.sendTestAlert()) ?? null } };
    },
  });
}
