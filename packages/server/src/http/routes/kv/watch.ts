// `GET /watch`: streams the changes to a key or a prefix as server-sent events.

import { MeridianError } from '@meridian/core/base/errors';
import type { FastifyReply } from 'fastify';
import { type Static, Type } from 'typebox';
import { checkKey } from '../../../admission/check-key.ts';
import type { WatchRequest } from '../../../node/service/watch.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { WATCH_PROGRESS_MS } from '../../limits.ts';
import {
  checkKeyRangeBound,
  createReauthenticator,
  namespaceFromPath,
  parseDurationParameter,
  parseRequestOptions,
  serviceForCaller,
} from '../../request/call.ts';
import { EventStream } from '../../response/event-stream.ts';
import { type RequestWith, rawRoute } from '../../response/typed-route.ts';
import { responses } from '../responses.ts';
import { type KeyPathBase, NamespaceParams, NoParams, strictObject } from '../schemas.ts';

const WatchQuery = strictObject({
  prefix: Type.Optional(
    Type.String({ description: 'Watches the keys with this prefix. Without `prefix` and `key`: all keys.' }),
  ),
  key: Type.Optional(Type.String({ description: 'Watches a single key.' })),
  cursor: Type.Optional(
    Type.String({
      description: 'The `id` of an earlier event, from any node, to resume from. `now` skips the initial state.',
    }),
  ),
  values: Type.Optional(Type.Boolean({ default: true, description: '`false` omits the values.' })),
  progress: Type.Optional(
    Type.String({ default: '5s', description: 'The interval between `progress` events, from `1s` to `10m`.' }),
  ),
});
const WatchHeaders = Type.Object({
  'Meridian-Session': Type.Optional(
    Type.String({ description: 'A session token. The watch starts once its replicas have what the session has seen.' }),
  ),
  'Last-Event-ID': Type.Optional(
    Type.String({ description: 'Overrides `cursor`. Browsers send it when they reconnect.' }),
  ),
  'Meridian-Reach-Above': Type.Optional(
    Type.String({
      description:
        'For a watcher that looks for a better-connected node: the `reach` that its current node reports, which is the ' +
        "fraction of the namespace's replicas that it can reach. A node whose own reach is not higher returns `503`.",
    }),
  ),
});

export function watchRoute(app: App, http: HttpContext, base: KeyPathBase): void {
  rawRoute(app, http, {
    method: 'GET',
    url: `${base}/watch`,
    exposeHeadRoute: false,
    config: { readsSeveralValues: true },
    schema: {
      tags: ['Keys and values'],
      operationId: 'watch',
      summary: 'Watch keys',
      description:
        'Streams the state of a key or prefix, followed by its changes, as server-sent events: `put` with an ' +
        'envelope, `delete`, `reset`, `ready`, `moved`, `progress`, and `error` with a problem, which ends ' +
        'the stream. A `reset` is followed by the full state: keys not sent before `ready` no longer exist.',
      params: base === '' ? NoParams : NamespaceParams,
      querystring: WatchQuery,
      headers: WatchHeaders,
      response: responses(
        { 200: { description: 'The events.', content: { 'text/event-stream': { schema: Type.String() } } } },
        [
          'INVALID_KEY',
          'INVALID_CURSOR',
          'INVALID_SESSION',
          'SESSION_NOT_COVERED',
          'NAMESPACE_NOT_FOUND',
          'QUORUM_UNAVAILABLE',
          'UPGRADE_NOT_READY',
        ],
      ),
    },
    respond: watch,
  });
}

type Request = RequestWith<{ query: Static<typeof WatchQuery> }>;

async function watch(http: HttpContext, request: Request, reply: FastifyReply): Promise<void> {
  const watchRequest = parseWatchRequest(request);
  const options = { ...parseRequestOptions(http, request), timeoutMs: http.limits.operationTimeoutMs };
  const stream = new EventStream(
    http,
    reply.raw,
    request.id,
    watchRequest.withValues,
    createReauthenticator(http, request, options),
  );
  try {
    stream.attachWatch(
      await serviceForCaller(http, request).watches.open(namespaceFromPath(request), watchRequest, stream, options),
    );
  } catch (error) {
    stream.fail(error);
  }
}

function parseWatchRequest({ query, headers }: Request): WatchRequest {
  const { prefix, key, cursor, values, progress } = query;
  if (key !== undefined && prefix !== undefined)
    throw new MeridianError(
      'INVALID_PARAMETER',
      'A watch request can have either "key" or "prefix", not both. Remove one of them.',
      {
        parameter: 'key',
      },
    );
  checkKeyRangeBound('prefix', prefix ?? '');
  return {
    scope: key === undefined ? { text: prefix ?? '', isPrefix: true } : { text: checkKey(key), isPrefix: false },
    cursor: (headers['last-event-id'] as string | undefined) || cursor,
    withValues: values ?? true,
    progressMs:
      progress === undefined
        ? WATCH_PROGRESS_MS.usual
        : parseDurationParameter('progress', progress, WATCH_PROGRESS_MS),
    reachableFractionAbove: parseReach(headers['meridian-reach-above'] as string | undefined),
  };
}

/** A node's *reach* is the fraction of the namespace's replicas that it can contact. */
function parseReach(header: string | undefined): number | undefined {
  if (header === undefined) return undefined;
  if (/^0(\.\d+)?$/.test(header)) return Number(header);
  throw new MeridianError('INVALID_PARAMETER', '"Meridian-Reach-Above" must be a number below 1, such as 0.333.', {
    parameter: 'Meridian-Reach-Above',
  });
}
