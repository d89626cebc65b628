// The routes that drop and restore namespaces. A dropped namespace keeps its data for a while, so that it can be
// restored. To *purge* it is to delete that data immediately.

import { MeridianError } from '@meridian/core/base/errors';
import { Type } from 'typebox';
import type { RequestOptions } from '../../../node/service/request.ts';
import type { Service } from '../../../node/service/service.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { allowNoBody } from '../../request/body-parser.ts';
import { namespaceFromPath, rejectTrailingSlash } from '../../request/call.ts';
import { formatIsoTime } from '../../response/envelope.ts';
import { headerLine } from '../../response/send.ts';
import { type JsonResponse, jsonRoute, type RequestWith } from '../../response/typed-route.ts';
import { emptyResponse, jsonResponse, operationResponses, WRITE_ERRORS } from '../responses.ts';
import { NamespaceParams, NoQuery, OptionsHeaders, strictModel, strictObject } from '../schemas.ts';
import { NamespaceJson, renderNamespace } from './render-namespace.ts';

const RESTORABLE_UNTIL_HEADER = 'Meridian-Restorable-Until';
const DATABASES_HEADER = 'Meridian-Dropped-Databases';
const DropQuery = strictObject({
  confirm: Type.Optional(
    Type.String({ description: 'Required: the name of the namespace again. A URL that was meant for a key lacks it.' }),
  ),
  purge: Type.Optional(
    Type.Boolean({
      default: false,
      description: '`true` deletes the data immediately, even if the namespace has already been dropped.',
    }),
  ),
  id: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 100,
      description: 'The namespace to purge. Required if an earlier namespace of this name can still be restored.',
    }),
  ),
});
const RestoreBody = strictModel('RestoreOptions', {
  id: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: 100,
      description: 'The namespace to restore if several have had this name. Default: the most recently dropped.',
    }),
  ),
  replace: Type.Optional(
    Type.Boolean({
      default: false,
      description: 'Replaces the live namespace of this name, which can itself be restored later.',
    }),
  ),
});

export function dropRoutes(app: App, http: HttpContext): void {
  jsonRoute(app, http, {
    method: 'DELETE',
    url: '/namespaces/:ns',
    // `context` selects the parser for an optional body.
    config: { body: 'context', isIdempotent: true },
    schema: {
      tags: ['Namespaces'],
      operationId: 'dropNamespace',
      summary: 'Drop a namespace with all its data',
      description:
        'The namespace can be restored until `Meridian-Restorable-Until`: for one day, unless the node is ' +
        'configured otherwise. Its numbered Redis databases are dropped with it. The request can be repeated.',
      params: NamespaceParams,
      querystring: DropQuery,
      headers: OptionsHeaders,
      response: operationResponses({ 204: droppedResponse() }, [
        'NAMESPACE_CONFLICT',
        'OUTCOME_UNKNOWN',
        'RATE_LIMITED',
        'STORE_FULL',
      ]),
    },
    respond: drop,
  });
  jsonRoute(app, http, {
    method: 'POST',
    url: '/namespaces/:ns/restore',
    config: { body: 'json', isIdempotent: true },
    preValidation: allowNoBody,
    schema: {
      tags: ['Namespaces'],
      operationId: 'restoreNamespace',
      summary: 'Restore a dropped namespace',
      description: 'Restores its data and settings in every region. The body may be empty.',
      params: NamespaceParams,
      querystring: NoQuery,
      headers: OptionsHeaders,
      body: RestoreBody,
      response: operationResponses({ 200: jsonResponse('Restored.', NamespaceJson) }, [
        'OUTSIDE_RESIDENCY',
        'NAMESPACE_CONFLICT',
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (service, options, request) => {
      const { id, replace } = request.body;
      const namespace = await service.drops[replace ? 'replace' : 'restore'](namespaceFromPath(request), id, options);
      return { body: renderNamespace(namespace, service) };
    },
  });
}

function droppedResponse(): object {
  const description = 'When the data will be deleted. Omitted if it is deleted immediately.';
  return {
    ...emptyResponse('Dropped.', false),
    headers: {
      [RESTORABLE_UNTIL_HEADER]: { type: 'string', description },
      [DATABASES_HEADER]: {
        type: 'string',
        description: 'The Redis databases that went with it, separated by commas.',
      },
    },
  };
}

async function drop(
  service: Service,
  options: RequestOptions,
  request: RequestWith<{ query: { confirm?: string; purge?: boolean; id?: string } }>,
): Promise<JsonResponse<never>> {
  // A proxy may rewrite `DELETE /namespaces/orders/kv/..` to `DELETE /namespaces/orders/`, which must drop nothing.
  rejectTrailingSlash(request);
  const name = namespaceFromPath(request);
  // Some HTTP clients leave out that slash too.
  const { confirm, purge, id } = request.query;
  if (confirm !== name)
    throw new MeridianError(
      'INVALID_PARAMETER',
      'This request would drop a whole namespace. Nothing was done. If you mean that, add "?confirm=" and its name.',
      { needs: 'confirm' },
    );
  if (id !== undefined && !purge)
    throw new MeridianError('INVALID_PARAMETER', '"id" selects the namespace to purge, so it needs "purge".', {
      parameter: 'id',
    });
  const databases = new Set<string>();
  const recording = { ...options, onDatabase: (database: string) => void databases.add(database) };
  const dropped = purge ? undefined : await service.drops.drop(name, recording);
  if (purge)
    await (id === undefined ? service.drops.purge(name, recording) : service.drops.purgeById(name, id, recording));
  const headers =
    (dropped ? headerLine(RESTORABLE_UNTIL_HEADER, formatIsoTime(dropped.keptUntilMs)) : '') +
    (databases.size > 0 ? headerLine(DATABASES_HEADER, [...databases].sort().join(',')) : '');
  return { status: 204, headers };
}
