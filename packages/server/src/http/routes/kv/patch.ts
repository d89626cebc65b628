// `PATCH /kv/{key}`: applies a partial update, which is an increment, a merge or a TTL change.

import { MeridianError } from '@meridian/core/base/errors';
import { JSON_MEDIA } from '@meridian/core/base/media-types';
import type { Edit } from '@meridian/core/record/edits/edit';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { Type } from 'typebox';
import type { KeyWriteResult } from '../../../node/service/key-values.ts';
import { type Outcome, unwrapOutcome } from '../../../node/service/outcome.ts';
import type { RequestOptions } from '../../../node/service/request.ts';
import type { App, HttpContext } from '../../http-context.ts';
import {
  contextTokenOf,
  keyFromPath,
  namespaceFromPath,
  parseOverwriteOptions,
  rejectedOverlapOf,
} from '../../request/call.ts';
import { type EditRequestBody, parseEdit } from '../../request/edit.ts';
import { MERGE_PATCH_MEDIA } from '../../request/media.ts';
import { sendWriteResult } from '../../response/envelope.ts';
import { operationResponses, responseWithHeaders, WRITE_ERRORS } from '../responses.ts';
import {
  KeyParams,
  type KeyPathBase,
  model,
  NamespaceKeyParams,
  OptionsQuery,
  OverwriteHeaders,
  QueryTtl,
  strictModel,
  strictObject,
  WriteResultSchema,
} from '../schemas.ts';
import {
  CreateIfMissing,
  FieldRemovalMarker,
  INCREMENT_BOUND_FIELDS,
  Increment,
  Merge,
  NullableTtl,
} from './edit-fields.ts';
import { type WriteCalls, writeRouteWithLookup } from './result-of.ts';

const EditBody = strictModel(
  'Edit',
  {
    increment: Type.Optional(Increment),
    ...INCREMENT_BOUND_FIELDS,
    ttl: Type.Optional(NullableTtl),
    merge: Type.Optional(Merge),
    removeWith: Type.Optional(FieldRemovalMarker),
    create: Type.Optional(CreateIfMissing),
  },
  {
    description:
      "One update: an `increment`, a `ttl` or a `merge`. With a `merge`, `ttl` sets the key's TTL. With an " +
      '`increment`, `ttl` applies only if the increment creates the key: an existing key keeps its TTL.',
  },
);
const EditResponse = model('Edited', {
  ...WriteResultSchema.properties,
  value: Type.Optional(
    Type.Union(
      [
        Type.Number({ description: 'The number after an increment. It can exceed the precision of a double.' }),
        model(
          'FieldSums',
          {},
          {
            additionalProperties: true,
            description:
              'After an increment of fields: the new totals of only those fields. A retry with the same ' +
              '`Idempotency-Key` omits them if there were too many to retain.',
          },
        ),
      ],
      { title: 'Sum' },
    ),
  ),
});
const EditQuery = strictObject({
  ...OptionsQuery.properties,
  create: Type.Optional(CreateIfMissing),
  ttl: Type.Optional(QueryTtl),
});

export function patchValueRoute(app: App, http: HttpContext, base: KeyPathBase): void {
  writeRouteWithLookup(app, http, {
    method: 'PATCH',
    url: `${base}/kv/*`,
    config: { body: 'edit' },
    schema: {
      tags: ['Keys and values'],
      operationId: 'patchValue',
      summary: 'Apply a partial update',
      description:
        'Increments a number or fields, or changes the TTL or some fields of a value, without reading it ' +
        `first. With \`Content-Type: ${MERGE_PATCH_MEDIA}\`, the whole body is the merge, and \`create\` and ` +
        '`ttl` are query parameters.',
      params: base === '' ? KeyParams : NamespaceKeyParams,
      querystring: EditQuery,
      headers: OverwriteHeaders,
      body: { content: { [JSON_MEDIA]: { schema: EditBody }, [MERGE_PATCH_MEDIA]: { schema: Merge } } },
      response: operationResponses(
        {
          200: responseWithHeaders('Changed.', EditResponse),
          201: responseWithHeaders(
            'Created by an increment, or by a merge with `create`. The key had no value.',
            EditResponse,
          ),
        },
        [
          'INVALID_KEY',
          'INVALID_CONTEXT',
          'KEY_NOT_FOUND',
          'WRONG_TYPE',
          'CONDITION_FAILED',
          'CONDITION_NEEDS_STRONG_NAMESPACE',
          'IDEMPOTENCY_KEY_REUSED',
          'QUOTA_EXCEEDED',
          'UPGRADE_NOT_READY',
          ...WRITE_ERRORS,
        ],
      ),
    },
    respond: patch,
  });
}

async function patch(
  http: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
  writes: WriteCalls,
): Promise<void> {
  const key = keyFromPath(request);
  const options = parseOverwriteOptions(http, request);
  const editOrPromise = parseEdit(combineBodyAndQuery(request), http.limits.valueBytesMax);
  const edit = editOrPromise instanceof Promise ? await editOrPromise : editOrPromise;
  const overlap = request.headers['meridian-overlap'] as string | undefined;
  const result = await (checksOverlap(edit, overlap, contextTokenOf(request))
    ? editIfUnchanged(writes, request, edit, options)
    : writes.edit(
        namespaceFromPath(request),
        key,
        edit,
        options.rejectsOverlap ? { ...options, rejectsOverlap: undefined } : options,
      ));
  sendWriteResult(http, request, reply, result.existed ? 200 : 201, key, result);
}

/**
 * Applies the update unless the key was written since the client's read. Only `writeEach` takes that read's context.
 */
async function editIfUnchanged(
  writes: WriteCalls,
  request: FastifyRequest,
  edit: Edit,
  options: RequestOptions,
): Promise<KeyWriteResult> {
  const mutation = {
    key: keyFromPath(request),
    action: { kind: 'edit', edit },
    context: contextTokenOf(request),
  } as const;
  const [outcome] = await writes.writeEach(namespaceFromPath(request), [mutation], options);
  return unwrapOutcome(outcome as Outcome<KeyWriteResult>);
}

/**
 * The update in the body, combined with the options in the query. The query accepts options because a body of type
 * `application/merge-patch+json` contains only the fields to merge.
 * @throws INVALID_PARAMETER
 */
function combineBodyAndQuery({ body, query }: FastifyRequest): EditRequestBody {
  const bodyEdit: EditRequestBody = Buffer.isBuffer(body)
    ? { merge: body }
    : ((body as EditRequestBody | undefined) ?? {});
  const { create, ttl } = query as { create?: boolean; ttl?: number | 'null' };
  if (create === undefined && ttl === undefined) return bodyEdit;
  return {
    ...bodyEdit,
    create: fromQueryOrBody('create', create, bodyEdit.create),
    ttl: fromQueryOrBody('ttl', ttl === 'null' ? null : ttl, bodyEdit.ttl),
  };
}

function fromQueryOrBody<Value>(
  parameter: string,
  inQuery: Value | undefined,
  inBody: Value | undefined,
): Value | undefined {
  if (inQuery === undefined) return inBody;
  if (inBody === undefined || inBody === inQuery) return inQuery;
  throw new MeridianError(
    'INVALID_PARAMETER',
    `The query and the body have different "${parameter}" values. Send only one of them.`,
    {
      parameter,
    },
  );
}

/**
 * Whether an update must be rejected if the key was written since the read that returned `context`.
 *
 * Some programs send the context of their last read, or the overlap `refuse`, with every write. An increment or a TTL
 * change never replaces other writes, and so ignores both. A merge does replace them, so its context is a condition.
 * @throws INVALID_PARAMETER for a merge with a context that asks to keep both writes
 */
export function checksOverlap({ kind }: Edit, overlap: string | undefined, context: string | undefined): boolean {
  if (rejectedOverlapOf(overlap)) return kind === 'merge' || overlap !== 'refuse';
  if (kind !== 'merge' || context === undefined) return false;
  if (overlap === undefined) return true;
  throw new MeridianError(
    'INVALID_PARAMETER',
    'A merge cannot keep both writes, because it always applies to the current value, not to the version that you read. Nothing was changed. Remove "Meridian-Overlap: keep" to reject the merge if the key was written since your read, or remove "Meridian-Context".',
    { parameter: 'Meridian-Overlap' },
  );
}
