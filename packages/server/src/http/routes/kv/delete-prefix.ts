// `DELETE /kv/?prefix=`: deletes all keys with a prefix, page by page.

import { MeridianError } from '@meridian/core/base/errors';
import { COMPLETE_LISTING_STALENESS_MS_MAX } from '@meridian/core/base/request-limits';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { type Static, Type } from 'typebox';
import type { DeletedPage, KeyRange, Receipt } from '../../../node/service/key-values.ts';
import { hasClientClosed } from '../../connection/closing.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { LIST_LIMIT_MAX } from '../../limits.ts';
import {
  chargeRateLimit,
  checkKeyRangeBound,
  namespaceFromPath,
  parseReadOptions,
  serviceForCaller,
} from '../../request/call.ts';
import { namesAllowedInQuery, schemaPropertyNames, UnknownNameError } from '../../request/unknown-names.ts';
import { keyHeaders } from '../../response/envelope.ts';
import { commonHeaders, JSON_TYPE, send } from '../../response/send.ts';
import { type RequestWith, rawRoute } from '../../response/typed-route.ts';
import { addWarning } from '../../response/warning.ts';
import { operationResponses, responseWithHeaders, WRITE_ERRORS } from '../responses.ts';
import {
  type KeyPathBase,
  model,
  NamespaceParams,
  NoParams,
  OptionsHeaders,
  ReadOptionsQuery,
  StalenessHeader,
  strictObject,
} from '../schemas.ts';

const DeleteQuery = strictObject({
  ...ReadOptionsQuery.properties,
  prefix: Type.String({ description: 'The prefix of the keys to delete. Must not be empty.' }),
  limit: Type.Optional(Type.Integer({ minimum: 1, description: 'Delete at most this many keys. Default: all.' })),
  dryRun: Type.Optional(Type.Boolean({ default: false, description: '`true` only counts the keys.' })),
});

const Deleted = model('DeletedKeys', {
  deleted: Type.Integer({ description: 'The number of keys deleted. With `dryRun`, the number of matching keys.' }),
  more: Type.Boolean({ description: 'Whether keys remain because the limit was reached.' }),
  mayMissKeys: Type.Optional(
    Type.Boolean({
      description:
        'Present if keys may remain, because the replicas lag or have lost rows. `Meridian-Warning` says which.',
    }),
  ),
});

const LOST_ROWS =
  'Keys with this prefix may be missed, because all their replicas have lost rows. See "meridian status".';
const LAGGING =
  'Keys with this prefix may be missed, because the node is cut off from other replicas, or lags behind them. Repeat the deletion when "meridian status --check" passes.';

export function deletePrefixRoute(app: App, http: HttpContext, base: KeyPathBase): void {
  rawRoute(app, http, {
    method: 'DELETE',
    url: `${base}/kv/`,
    // `context` selects the parser for an optional body.
    config: {
      body: 'context',
      isIdempotent: ({ query }) => (query as Static<typeof DeleteQuery>).dryRun === true,
      conditionAdvice:
        'It deletes the keys that exist when it runs, also if it is repeated. To delete keys only once, name them in a transaction.',
    },
    schema: {
      tags: ['Keys and values'],
      operationId: 'deletePrefix',
      summary: 'Delete all keys with a prefix',
      description:
        'Deletes keys as it lists them, so concurrent writes are kept. An error reports how many keys were ' +
        'deleted before it: repeat the request to delete the rest. If the client closes the connection, the ' +
        'remaining keys are kept.',
      params: base === '' ? NoParams : NamespaceParams,
      querystring: DeleteQuery,
      headers: Type.Object({ ...OptionsHeaders.properties, ...StalenessHeader }),
      response: operationResponses({ 200: responseWithHeaders('Deleted, or counted.', Deleted) }, [
        'TOO_STALE',
        ...WRITE_ERRORS,
      ]),
    },
    respond: deletePrefix,
  });
}

async function deletePrefix(
  http: HttpContext,
  request: RequestWith<{ query: Static<typeof DeleteQuery> }>,
  reply: FastifyReply,
): Promise<void> {
  const { prefix, limit = Infinity, dryRun } = request.query;
  // An empty prefix is what a shell sends for an unset variable.
  if (prefix === '')
    throw new MeridianError(
      'INVALID_PARAMETER',
      'An empty prefix stands for all keys of the namespace. Nothing was deleted. Send the prefix of the keys that you mean.',
      { parameter: 'prefix' },
    );
  checkKeyRangeBound('prefix', prefix);
  rejectFieldsInBody(request);
  const service = serviceForCaller(http, request);
  const options = parseReadOptions(http, request);
  const namespace = namespaceFromPath(request);
  const deleteOrCountPage = async (range: KeyRange, sessionSoFar = options.session): Promise<DeletedPage> => {
    const pageOptions = { ...options, session: sessionSoFar };
    if (!dryRun) return service.listing.deletePage(namespace, range, pageOptions);
    const { items, cursor, session, receipt } = await service.listing.list(namespace, range, pageOptions);
    return { deleted: items.length, cursor, session, receipt };
  };
  let page: DeletedPage | undefined;
  let receipt: Receipt | undefined;
  let deleted = 0;
  try {
    do {
      if (http.isStopping) throw new MeridianError('SHUTTING_DOWN', 'This node is stopping. Try another node.');
      // Charge the previous page's keys to the client's rate limit. On arrival, the request counted as one operation.
      if (page) chargeRateLimit(http, service, options, page.deleted);
      const range = { prefix, cursor: page?.cursor, limit: Math.min(LIST_LIMIT_MAX, limit - deleted) };
      page = await deleteOrCountPage({ ...range, withBodies: false }, page?.session);
      receipt = lessComplete(receipt ?? page.receipt, page.receipt);
      deleted += page.deleted;
      if (page.failure !== undefined) throw page.failure;
    } while (page.cursor !== undefined && deleted < limit && !hasClientClosed(request.raw.socket));
  } catch (thrown) {
    throw dryRun ? thrown : withDeletedCount(deleted, thrown);
  }
  const isLagging = stalenessOf(receipt) > COMPLETE_LISTING_STALENESS_MS_MAX;
  const warning = receipt.mayMissKeys ? LOST_ROWS : isLagging ? LAGGING : undefined;
  if (warning) addWarning(reply.raw, warning);
  const headers = commonHeaders(request.id, JSON_TYPE) + keyHeaders(request, { session: page.session, receipt });
  const body = { deleted, more: page.cursor !== undefined, ...(warning && { mayMissKeys: true }) };
  send(http, reply.raw, 200, headers, JSON.stringify(body));
}

/** Of the receipts of two pages, the one that promises less. */
function lessComplete(one: Receipt, other: Receipt): Receipt {
  return other.mayMissKeys || stalenessOf(other) > stalenessOf(one) ? other : one;
}

function stalenessOf({ stalenessMs }: Receipt): number {
  return stalenessMs ?? Number.POSITIVE_INFINITY;
}

/**
 * Rejects a field such as `limit`, `context` or `end` in the body, where it has no effect, so that all keys with the
 * prefix would be deleted. It is harmless if the query has it too, or requests a dry run.
 * @throws INVALID_BODY
 */
function rejectFieldsInBody({ body, query }: FastifyRequest): void {
  const parameters = query as Readonly<Record<string, unknown>>;
  if (parameters.dryRun || typeof body !== 'object' || body === null) return;
  const [name] = Object.entries(body).find(([field, value]) => (value || value === '') && !parameters[field]) ?? [];
  if (name === undefined) return;
  const problem = `The body has the field ${JSON.stringify(name.slice(0, 60))}. Nothing was deleted.`;
  throw new UnknownNameError({ kind: 'field', name: name.slice(0, 60), known: [], problem }, [
    namesAllowedInQuery(schemaPropertyNames(DeleteQuery)),
  ]);
}

/** The same error, extended with the number of keys deleted before it. */
function withDeletedCount(deleted: number, thrown: unknown): unknown {
  if (deleted === 0 || !(thrown instanceof MeridianError)) return thrown;
  const detail = `${thrown.message} ${deleted} keys were deleted before this error. Send the request again to delete the rest.`;
  return new MeridianError(thrown.code, detail, { ...thrown.figures, deleted });
}
