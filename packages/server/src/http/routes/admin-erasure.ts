import { Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { jsonHandler } from '../response/handler.ts';
import { jsonAnswer, responses } from './responses.ts';
import { model, NoQuery, nullable, oneOf, strictModel } from './schemas.ts';

const Unerased = model('Unerased', {
  keyCount: Type.Integer({ description: 'How many keys may have values that no read returns.' }),
  keys: Type.Array(model('UnerasedKey', { namespace: Type.String(), key: Type.String() }), {
    description: 'The first of them, as far as the client may read them.',
  }),
  restores: Type.Array(Type.String(), { description: 'The namespaces of which an unfinished restore has a copy.' }),
});

const ErasureStatus = model('ErasureStatus', {
  phase: oneOf(['none', 'removing', 'rewriting', 'ended']),
  keysLeft: Type.Integer({ description: 'The deleted and expired keys that the store still has.' }),
  waitingFor: Type.Array(Type.String(), { description: 'The stores for which their removal waits.' }),
  hasOwnFiles: Type.Boolean({ description: 'False for a database, whose files no node can rewrite.' }),
  answersUntilMs: nullable(Type.Number({ description: 'Until when answers to requests with idempotency keys stay.' })),
  unerased: Type.Optional(Unerased),
  problem: nullable(Type.String({ description: 'Why it has failed.' })),
});

const tags = ['Administration'];

export function erasureRoutes(app: App, http: HttpContext): void {
  app.route({
    method: 'GET',
    url: '/admin/erasure',
    schema: {
      tags,
      operationId: 'getErasure',
      summary: 'Say how far this node is with erasing deleted keys',
      querystring: NoQuery,
      response: responses({ 200: jsonAnswer('The last erasure since the start of the node.', ErasureStatus) }),
    },
    handler: jsonHandler(http, (service, options) => ({ body: service.erasure.status(options) })),
  });
  app.route({
    method: 'POST',
    url: '/admin/erasure',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'beginErasure',
      summary: 'Begin to drop the bytes of deleted and expired keys at this node',
      description: 'Ask every node for `remove`. When that has ended everywhere, ask every node for `erase`.',
      querystring: NoQuery,
      body: strictModel('ErasureRequest', { step: oneOf(['remove', 'erase']) }),
      response: responses({ 200: jsonAnswer('It has begun.', ErasureStatus) }),
    },
    handler: jsonHandler(http, async (service, options, request) => ({
      status: 200,
      body: await service.erasure.begin((request.body as { readonly step: 'remove' | 'erase' }).step, options),
    })),
  });
}
