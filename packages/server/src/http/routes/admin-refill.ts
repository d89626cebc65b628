// The HTTP routes that repair a store with missing or old rows. To *refill* a store is to copy its keys from the other
// replicas again.

import { Type } from 'typebox';
import type { App, HttpContext } from '../http-context.ts';
import { jsonRoute } from '../response/typed-route.ts';
import { jsonResponse, responses, WRITE_ERRORS } from './responses.ts';
import { model, NamespacedKey, NoQuery, nullable, OptionsHeaders, strictModel } from './schemas.ts';

const tags = ['Administration'];
const Dispute = model('Dispute', {
  store: Type.String({ description: 'The store that has the keys.' }),
  missingAt: Type.String({ description: 'The store that once had the keys, and now lacks them.' }),
  keys: Type.Integer({ description: 'How many such keys anti-entropy has found so far, up to 10,000.' }),
  samples: Type.Array(NamespacedKey),
});
const DropPreview = model('DropPreview', {
  store: Type.String(),
  erased: Type.Integer({ description: 'The number of keys that all other replicas lack.' }),
  kept: Type.Integer({ description: 'The number of keys that some replica lacks, but a third has.' }),
  samples: Type.Array(NamespacedKey, { description: 'Some of the keys that would be erased.' }),
  cursor: nullable(Type.String({ description: 'Send this with the next request. `null` at the end of the store.' })),
});
const RefillRequest = strictModel('RefillRequest', { store: Type.String() });
const REFILL_RESPONSES = responses(
  { 202: jsonResponse('The refill is running.', model('StartedRefill', { store: Type.String() })) },
  ['LAYOUT_CONFLICT', ...WRITE_ERRORS],
);

export function refillRoutes(app: App, http: HttpContext): void {
  refillRoute(app, http);
  keepRowsRoute(app, http);
  disputesRoute(app, http);
  previewDropRoute(app, http);
  dropRestoredRoute(app, http);
}

function refillRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/refill',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'refillStore',
      summary: 'Refill a store that has lost rows',
      description:
        'The store keeps its data, and copies its keys from the other replicas again. Until it has finished, it counts in ' +
        'no quorum, so all other stores must be serving. If its table of records was emptied or restored alone, it also ' +
        'removes the keys that all other replicas have deleted.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: RefillRequest,
      response: REFILL_RESPONSES,
    },
    respond: async (service, options, { body }) => ({
      status: 202,
      body: await service.refills.start(body.store, options),
    }),
  });
}

function keepRowsRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/keep-rows',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'keepRows',
      summary: 'Go on with a table of records that was emptied or restored alone',
      description:
        'The store uses its rows again, even those of deleted keys, and copies newer writes from other replicas, if there are any.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: RefillRequest,
      response: REFILL_RESPONSES,
    },
    respond: async (service, options, { body }) => ({
      status: 202,
      body: await service.refills.keepRows(body.store, options),
    }),
  });
}

function disputesRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/admin/disputes',
    schema: {
      tags,
      operationId: 'getDisputes',
      summary: 'List the keys that one store has and another lacks',
      description: 'Either the keys were lost, or they were deleted, and the store that has them got old rows back.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      response: responses(
        { 200: jsonResponse('The open disputes.', model('DisputeList', { disputes: Type.Array(Dispute) })) },
        ['REPLICA_UNAVAILABLE', 'STORE_UNAVAILABLE'],
      ),
    },
    respond: async (service, options) => ({ status: 200, body: { disputes: await service.refills.disputes(options) } }),
  });
}

function previewDropRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/drop-restored/preview',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'previewDropRestored',
      summary: 'Count the keys that dropping restored rows would erase',
      description:
        'Changes nothing. Each request checks one part of the store, so add up the counts until `cursor` is `null`.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: strictModel('DropPreviewRequest', { store: Type.String(), cursor: Type.Optional(Type.String()) }),
      response: responses({ 200: jsonResponse('The counts of this part.', DropPreview) }, [
        'LAYOUT_CONFLICT',
        'REPLICA_UNAVAILABLE',
        'STORE_UNAVAILABLE',
      ]),
    },
    respond: async (service, options, { body }) => ({
      status: 200,
      body: await service.refills.previewDrop(body.store, body.cursor, options),
    }),
  });
}

function dropRestoredRoute(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'POST',
    url: '/admin/drop-restored',
    config: { body: 'json', isIdempotent: true },
    schema: {
      tags,
      operationId: 'dropRestored',
      summary: 'Erase the deleted keys of a store that got old rows back',
      description:
        'Refills the store, and erases the keys that all other replicas lack. Stores that only this store has reported ' +
        'as incomplete stop being so. All other stores must be serving. Check the preview first: a store without such keys is rejected only if it is small.',
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: RefillRequest,
      response: REFILL_RESPONSES,
    },
    respond: async (service, options, { body }) => ({
      status: 202,
      body: await service.refills.dropRestored(body.store, options),
    }),
  });
}
