// `GET /kv/`: lists keys in order, one page per request.

import type { FastifyReply } from 'fastify';
import { type Static, Type } from 'typebox';
import type { App, HttpContext } from '../../http-context.ts';
import { LIST_LIMIT_DEFAULT, LIST_LIMIT_MAX } from '../../limits.ts';
import { checkKeyRangeBound, namespaceFromPath, parseReadOptions, serviceForCaller } from '../../request/call.ts';
import { keyHeaders, renderList } from '../../response/envelope.ts';
import { commonHeaders, JSON_TYPE, sendReadResponse } from '../../response/send.ts';
import { type RequestWith, rawRoute } from '../../response/typed-route.ts';
import { addWarning } from '../../response/warning.ts';
import { operationResponses, responseWithHeaders } from '../responses.ts';
import {
  Envelope,
  type KeyPathBase,
  model,
  NamespaceParams,
  NoParams,
  nullable,
  OptionsHeaders,
  ReadOptionsQuery,
  StalenessHeader,
  strictObject,
  Time,
  Version,
} from '../schemas.ts';

const ListQuery = strictObject({
  ...ReadOptionsQuery.properties,
  prefix: Type.Optional(Type.String({ description: 'Lists only keys with this prefix.' })),
  start: Type.Optional(Type.String({ description: 'The start of the key range, inclusive.' })),
  end: Type.Optional(Type.String({ description: 'The end of the key range, exclusive. Empty: unbounded.' })),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: LIST_LIMIT_MAX, default: LIST_LIMIT_DEFAULT })),
  reverse: Type.Optional(Type.Boolean({ default: false, description: '`true` lists keys in descending order.' })),
  cursor: Type.Optional(
    Type.String({
      description: 'The cursor from the previous page. `prefix`, `start`, `end` and `reverse` must be unchanged.',
    }),
  ),
  values: Type.Optional(Type.Boolean({ default: true, description: '`false` returns the keys without their values.' })),
  sizes: Type.Optional(Type.Boolean({ description: '`true` adds `bytes` to each key. Needs the permission `read`.' })),
  conflicts: Type.Optional(
    Type.Boolean({
      description:
        '`true` lists only the keys that have `siblings` or `overruled`. A page may be empty although it has a cursor.',
    }),
  ),
});

const ItemWithoutValue = model('ListedKey', {
  key: Type.String(),
  contentType: Type.Optional(Type.String({ description: 'Omitted if the value is JSON.' })),
  bytes: Type.Optional(Type.Integer({ description: 'With `sizes=true`, the size of the winning value.' })),
  context: Type.String(),
  time: Time,
  region: nullable(Type.String()),
  conflict: Type.Boolean(),
  expiresAt: nullable(Time),
  version: Version,
});

const Page = model('KeyPage', {
  items: Type.Array(Type.Union([Envelope, ItemWithoutValue], { title: 'ListItem' })),
  cursor: Type.Optional(Type.String({ description: 'The cursor for the next page. Omitted on the last page.' })),
});

export function listKeysRoute(app: App, http: HttpContext, base: KeyPathBase): void {
  rawRoute(app, http, {
    method: 'GET',
    url: `${base}/kv/`,
    config: { readsSeveralValues: true },
    schema: {
      tags: ['Keys and values'],
      operationId: 'listKeys',
      summary: 'List keys in order',
      description: 'Returns pages of keys sorted by their UTF-8 bytes. With `reverse=true`, the order is descending.',
      params: base === '' ? NoParams : NamespaceParams,
      querystring: ListQuery,
      headers: Type.Object({ ...OptionsHeaders.properties, ...StalenessHeader }),
      response: operationResponses({ 200: responseWithHeaders('One page.', Page) }, [
        'INVALID_CURSOR',
        'TOO_STALE',
        'RATE_LIMITED',
        'UPGRADE_NOT_READY',
      ]),
    },
    respond: list,
  });
}

const MAY_MISS_KEYS = 'This listing may lack keys, because all their replicas have lost rows. See "meridian status".';

async function list(
  http: HttpContext,
  request: RequestWith<{ query: Static<typeof ListQuery> }>,
  reply: FastifyReply,
): Promise<void> {
  const query = request.query;
  for (const name of ['prefix', 'start', 'end'] as const) checkKeyRangeBound(name, query[name] ?? '');
  const range = {
    prefix: query.prefix ?? '',
    // HTML forms also send empty fields. Nothing sorts before an empty `end`, so it cannot be meant as a bound.
    start: query.start === '' ? undefined : query.start,
    end: query.end === '' ? undefined : query.end,
    isReverse: query.reverse ?? false,
    limit: query.limit ?? LIST_LIMIT_DEFAULT,
    cursor: query.cursor,
    withBodies: query.values ?? true,
    withSizes: query.sizes,
    isOnlyConflicts: query.conflicts,
  };
  const page = await serviceForCaller(http, request).listing.list(
    namespaceFromPath(request),
    range,
    parseReadOptions(http, request, reply.raw),
  );
  if (page.receipt.mayMissKeys) addWarning(reply.raw, MAY_MISS_KEYS);
  const headers = `${commonHeaders(request.id, JSON_TYPE)}${keyHeaders(request, page)}Vary: Accept-Encoding\r\n`;
  await sendReadResponse(
    http,
    reply.raw,
    headers,
    renderList(page.items, page.cursor, range.withBodies, range.withSizes),
  );
}
