// The routes that list, read, create and change namespaces.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { fromApi } from '@meridian/core/cluster/placement/namespace-settings';
import type { FastifyRequest } from 'fastify';
import { type Static, Type } from 'typebox';
import type { RequestOptions } from '../../../node/service/request.ts';
import type { Service } from '../../../node/service/service.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { allowNoBody } from '../../request/body-parser.ts';
import { namespaceFromPath, rejectTrailingSlash } from '../../request/call.ts';
import { type JsonOf, type JsonResponse, jsonRoute, type RequestWith } from '../../response/typed-route.ts';
import { jsonResponse, operationResponses, responses, WRITE_ERRORS } from '../responses.ts';
import { model, NamespaceParams, NoQuery, OptionsHeaders, strictModel, strictObject } from '../schemas.ts';
import {
  DatabaseOf,
  DroppedNamespaceJson,
  NamespaceJson,
  renderDroppedNamespace,
  renderNamespace,
  SETTING_FIELDS,
} from './render-namespace.ts';

export const NAMESPACE_FIELDS = {
  name: Type.Optional(Type.String({ description: 'Must match the name in the path.' })),
  ...SETTING_FIELDS,
};
const NamespaceBody = strictModel('NamespaceChange', { ...NAMESPACE_FIELDS, databaseOf: DatabaseOf });

const PutHeaders = Type.Object({
  ...OptionsHeaders.properties,
  'If-None-Match': Type.Optional(
    Type.String({ description: 'Only `*`: creates the namespace, or returns `412` and changes nothing if it exists.' }),
  ),
});

const ListQuery = strictObject({
  dropped: Type.Optional(
    Type.Boolean({ default: false, description: '`true` includes dropped namespaces that can be restored.' }),
  ),
});
const NamespaceList = model('NamespaceList', {
  namespaces: Type.Array(NamespaceJson),
  dropped: Type.Optional(Type.Array(DroppedNamespaceJson)),
});

const tags = ['Namespaces'];

export function namespaceRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'GET',
    url: '/namespaces',
    schema: {
      tags,
      operationId: 'listNamespaces',
      summary: 'List namespaces',
      querystring: ListQuery,
      response: responses({ 200: jsonResponse('All namespaces.', NamespaceList) }),
    },
    respond: (service, _options, request) => {
      const namespaces = service.namespaces.all().map((namespace) => renderNamespace(namespace, service));
      const wantsDropped = request.query.dropped;
      const dropped = wantsDropped ? { dropped: service.drops.restorable().map(renderDroppedNamespace) } : {};
      return { body: { namespaces, ...dropped } };
    },
  });
  jsonRoute(app, http, {
    method: 'GET',
    url: '/namespaces/:ns',
    schema: {
      tags,
      operationId: 'getNamespace',
      summary: 'Read the settings of a namespace',
      params: NamespaceParams,
      querystring: NoQuery,
      headers: OptionsHeaders,
      response: operationResponses({ 200: jsonResponse('The namespace.', NamespaceJson) }, []),
    },
    respond: async (service, options, request) => ({
      body: renderNamespace(await service.namespaces.find(namespaceFromPath(request), options), service),
    }),
  });
  jsonRoute(app, http, {
    method: 'PUT',
    url: '/namespaces/:ns',
    config: {
      body: 'json',
      isIdempotent: ({ headers }) => headers['if-none-match'] === undefined,
    },
    preValidation: allowNoBody,
    schema: {
      tags,
      operationId: 'putNamespace',
      summary: 'Create or change a namespace',
      description: 'Omitted fields keep their value, or take their default in a new namespace. The body may be empty.',
      params: NamespaceParams,
      querystring: NoQuery,
      headers: PutHeaders,
      body: NamespaceBody,
      response: operationResponses(
        { 200: jsonResponse('Changed.', NamespaceJson), 201: jsonResponse('Created.', NamespaceJson) },
        [
          ...(['INVALID_NAMESPACE', 'NAMESPACE_CONFLICT', 'LAYOUT_CONFLICT', 'UPGRADE_NOT_READY'] as const),
          'OUTSIDE_RESIDENCY',
          'CONDITION_FAILED',
          ...WRITE_ERRORS,
        ],
      ),
    },
    respond: putNamespace,
  });
}

async function putNamespace(
  service: Service,
  options: RequestOptions,
  request: RequestWith<{ body: Static<typeof NamespaceBody> }>,
): Promise<JsonResponse<JsonOf<typeof NamespaceJson>>> {
  // A proxy may rewrite `PUT /namespaces/orders/kv/..` to `PUT /namespaces/orders/`, which must change nothing.
  rejectTrailingSlash(request);
  const settings = request.body;
  const name = namespaceFromPath(request);
  if (settings.name !== undefined && settings.name !== name) {
    const detail =
      'The "name" in the body is not the name in the path. A namespace cannot be renamed. Check which one you want to set, and name it in both.';
    throw invalidBody(detail, { name });
  }
  const change = { ...fromApi(settings), databaseOf: settings.databaseOf };
  if (isCreateOnly(request))
    return { status: 201, body: renderNamespace(await service.namespaces.create(name, change, options), service) };
  const { namespace, isNew } = await service.namespaces.put(name, change, options);
  return { status: isNew ? 201 : 200, body: renderNamespace(namespace, service) };
}

/** @throws INVALID_PARAMETER */
function isCreateOnly({ headers: { 'if-none-match': tags } }: FastifyRequest): boolean {
  if (tags === undefined || tags === '*') return tags === '*';
  const detail = 'A namespace has no entity tags, so "If-None-Match" can only be "*". Nothing was changed.';
  throw new MeridianError('INVALID_PARAMETER', detail, { parameter: 'If-None-Match' });
}
