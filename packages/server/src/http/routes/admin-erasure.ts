// The HTTP routes that start and monitor erasure: the physical removal of deleted and expired data from a node's store.
// It has two steps. `remove` waits until garbage collection has removed the rows of deleted and expired keys. `erase`
// does the same, blanks the old values of replaced fields, and then rewrites the store's files.

import { Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { jsonResponse, responses } from './responses.ts';
import { model, NamespacedKey, NoQuery, nullable, strictModel, stringEnum } from './schemas.ts';

/** What an erasure had to leave in the store. */
const Unerased = model('Unerased', {
  keyCount: Type.Integer({ description: 'The number of keys that may hold values that no read returns.' }),
  keys: Type.Array(NamespacedKey, {
    description: 'The first of these keys, limited to those that the caller may read.',
  }),
  restores: Type.Array(Type.String(), { description: 'Namespaces that have a copy in an unfinished restore.' }),
});

const ErasureStatus = model('ErasureStatus', {
  phase: stringEnum(['none', 'removing', 'rewriting', 'ended']),
  keysLeft: Type.Integer({ description: 'The number of deleted and expired keys still in the store.' }),
  waitingFor: Type.Array(Type.String(), {
    description: 'The stores that block the removal of deleted and expired keys.',
  }),
  hasOwnFiles: Type.Boolean({ description: 'False for an external database, whose files a node cannot rewrite.' }),
  answersUntilMs: nullable(
    Type.Number({ description: 'The time until which responses to requests with idempotency keys are retained.' }),
  ),
  unerased: Type.Optional(Unerased),
  problem: nullable(Type.String({ description: 'The reason for the failure.' })),
});

const tags = ['Administration'];

export function erasureRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/erasure',
    schema: {
      tags,
      operationId: 'getErasure',
      summary: 'Read the progress of erasure on this node',
      querystring: NoQuery,
      response: responses({ 200: jsonResponse('The latest erasure since the node started.', ErasureStatus) }),
    },
    respond: (service, options) => ({ body: service.erasure.status(options) }),
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/erasure',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'beginErasure',
      summary: 'Start erasing the data of deleted and expired keys on this node',
      description: 'Request `remove` on every node. When all nodes have finished, request `erase` on every node.',
      querystring: NoQuery,
      body: strictModel('ErasureRequest', { step: stringEnum(['remove', 'erase']) }),
      response: responses({ 200: jsonResponse('The erasure has started.', ErasureStatus) }),
    },
    respond: async (service, options, request) => ({
      status: 200,
      body: await service.erasure.begin(request.body.step, options),
    }),
  });
}
