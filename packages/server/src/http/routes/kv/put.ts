// `PUT /kv/{key}`: creates or replaces a value, sent as raw bytes or as an *envelope*: a JSON object with the value and
// its metadata.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { JSON_MEDIA } from '@meridian/core/base/media-types';
import type { FastifyReply } from 'fastify';
import { Type } from 'typebox';
import type { PutValue } from '../../../node/service/key-values.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { contextTokenOf, keyFromPath, namespaceFromPath, parseOverwriteOptions } from '../../request/call.ts';
import { contextOfEnvelope, parseEnvelopeValue, type RequestEnvelope } from '../../request/envelope.ts';
import { contentTypeToStore } from '../../request/media.ts';
import { sendWriteResult } from '../../response/envelope.ts';
import type { RequestWith } from '../../response/typed-route.ts';
import { operationResponses, responseWithHeaders, WRITE_ERRORS } from '../responses.ts';
import {
  KeyParams,
  type KeyPathBase,
  NamespaceKeyParams,
  OptionsQuery,
  OverwriteHeaders,
  QueryTtl,
  strictModel,
  strictObject,
  WriteResultSchema,
} from '../schemas.ts';
import { ENVELOPE_FIELDS } from './envelope-fields.ts';
import { rejectIgnoredFields } from './ignored-fields.ts';
import { type WriteCalls, writeRouteWithLookup } from './result-of.ts';

const PutEnvelope = strictModel('PutEnvelope', {
  key: Type.Optional(Type.String({ description: 'Must match the key in the path.' })),
  context: Type.Optional(
    Type.String({
      description: 'Same as the `Meridian-Context` header. The header takes precedence if both are sent.',
    }),
  ),
  ...ENVELOPE_FIELDS,
});
const WriteQuery = strictObject({ ...OptionsQuery.properties, ttl: Type.Optional(QueryTtl) });

export function putValueRoute(app: App, http: HttpContext, base: KeyPathBase): void {
  writeRouteWithLookup(app, http, {
    method: 'PUT',
    url: `${base}/kv/*`,
    config: { body: 'value' },
    schema: {
      tags: ['Keys and values'],
      operationId: 'putValue',
      summary: 'Create or replace a value',
      description:
        `With \`Content-Type: ${JSON_MEDIA}\`, the body is an envelope. With any other media type, the body is ` +
        'the value: its bytes are stored with that type.',
      params: base === '' ? KeyParams : NamespaceKeyParams,
      querystring: WriteQuery,
      headers: OverwriteHeaders,
      body: {
        content: { 'application/json': { schema: PutEnvelope }, '*/*': { schema: Type.String({ format: 'binary' }) } },
      },
      response: operationResponses(
        {
          200: responseWithHeaders('Replaced.', WriteResultSchema),
          201: responseWithHeaders('Created. The key had no value.', WriteResultSchema),
        },
        [
          'INVALID_KEY',
          'INVALID_CONTEXT',
          'CONDITION_FAILED',
          'CONDITION_NEEDS_STRONG_NAMESPACE',
          'IDEMPOTENCY_KEY_REUSED',
          'QUOTA_EXCEEDED',
          ...WRITE_ERRORS,
        ],
      ),
    },
    respond: put,
  });
}

/** The body is left untyped, because it depends on the content type. `?ttl=null` means that the value never expires. */
type Request = RequestWith<{ query: { ttl?: number | 'null' } }>;

async function put(http: HttpContext, request: Request, reply: FastifyReply, writes: WriteCalls): Promise<void> {
  const key = keyFromPath(request);
  const options = parseOverwriteOptions(http, request);
  const namespace = namespaceFromPath(request);
  // Otherwise the server would store partial content as the whole value (RFC 9110, 14.5).
  if (request.headers['content-range'] !== undefined)
    throw new MeridianError(
      'INVALID_REQUEST',
      'Part of a value cannot be written. Send the whole value without "Content-Range".',
    );
  const valueOrPromise = parsePutValue(http, request, key);
  const value = valueOrPromise instanceof Promise ? await valueOrPromise : valueOrPromise;
  const context = contextTokenOf(request) ?? contextOfEnvelope((request.body as RequestEnvelope | undefined) ?? {});
  rejectIgnoredFields(request, [request.body]);
  try {
    const result = await writes.put(namespace, key, value, context, options);
    sendWriteResult(http, request, reply, result.existed ? 200 : 201, key, result);
  } catch (error) {
    throw request.body === undefined || Buffer.isBuffer(request.body) ? withAdviceForRawBody(error) : error;
  }
}

/** The node's advice names the fields of an envelope, which a request whose body is the value cannot have. */
function withAdviceForRawBody(error: unknown): unknown {
  if (!(error instanceof MeridianError) || error.figures.reason !== 'expiry-required') return error;
  const envelope = `{"value": "BASE64", "encoding": "base64", "contentType": "TYPE", "expiresAt": "${String(error.figures.expiresAt)}"}`;
  const detail = `The value that you read expires, so a put with its context must state the expiry. Nothing was written. To renew it, add ?ttl=SECONDS. To remove it, add ?ttl=null. To keep it, send an envelope as ${JSON_MEDIA} instead of the raw value: ${envelope}.`;
  return new MeridianError(error.code, detail, error.figures);
}

function parsePutValue(http: HttpContext, request: Request, key: string): PutValue | Promise<PutValue> {
  const { ttl } = request.query;
  const ttlSeconds = ttl === 'null' ? null : ttl;
  const body = request.body as Buffer | (RequestEnvelope & { readonly key?: string }) | undefined;
  if (body === undefined || Buffer.isBuffer(body)) {
    return {
      body: body ?? Buffer.alloc(0),
      contentType: contentTypeToStore(request.headers['content-type']),
      ttlSeconds,
    };
  }
  if (body.key !== undefined && body.key !== key) {
    const detail =
      'The "key" in the body is not the key in the path. Check which key you want to write, and name it in both.';
    throw invalidBody(detail, { key });
  }
  if (ttlSeconds === undefined) return parseEnvelopeValue(body, http.limits.valueBytesMax);
  if (body.ttl !== undefined && body.ttl !== ttlSeconds) {
    throw new MeridianError(
      'INVALID_PARAMETER',
      'The query and the JSON body have different "ttl" values. Send only one of them.',
      {
        parameter: 'ttl',
      },
    );
  }
  return parseEnvelopeValue({ ...body, ttl: ttlSeconds }, http.limits.valueBytesMax);
}
