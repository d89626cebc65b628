import { namesTag, namesVersion, rawTag } from '@meridian/core/wire/entity-tags';
import { MeridianError } from '@meridian/core/wire/errors';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { Type } from 'typebox';
import type { AnswerHead, ReadAnswer, SeenValue } from '../../../node/service/key-values.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { JsonWriter } from '../../json/writer.ts';
import { keyOf, namespaceOf, readOptionsOf, serviceOf } from '../../request/call.ts';
import { wantedForm } from '../../request/media.ts';
import {
  headersWithoutBody,
  keyHeaders,
  renderEnvelope,
  sendKeyNotFound,
  valueHeaders,
} from '../../response/envelope.ts';
import { routeHandler } from '../../response/handler.ts';
import { commonHeaders, send, sendRead } from '../../response/send.ts';
import { emptyAnswer, operationResponses, valueAnswer } from '../responses.ts';
import {
  type Base,
  ConditionHeaders,
  Envelope,
  KeyParams,
  NamespaceKeyParams,
  oneOf,
  ReadingQuery,
  refTo,
  StalenessHeader,
  strictObject,
} from '../schemas.ts';

const ReadQuery = strictObject({
  ...ReadingQuery.properties,
  raw: Type.Optional(oneOf(['', '1', 'true'], { description: 'Returns only the value, with its own type.' })),
});

/** A browser must neither guess the type of a raw value nor run it. */
const RAW_POLICY = "Content-Security-Policy: sandbox; default-src 'none'\r\n";
const VARY = 'Vary: Accept, Accept-Encoding\r\n';

export function getValueRoute(app: App, http: HttpContext, base: Base): void {
  app.route({
    method: 'GET',
    url: `${base}/kv/*`,
    schema: {
      tags: ['Keys and values'],
      operationId: 'getValue',
      summary: 'Read a value',
      description:
        'Returns the envelope. With `?raw`, with `Accept: application/octet-stream`, or with an `Accept` that prefers the type of the value, returns only the value, with its own type.',
      params: base === '' ? KeyParams : NamespaceKeyParams,
      querystring: ReadQuery,
      headers: Type.Object({ ...ConditionHeaders.properties, ...StalenessHeader }),
      response: operationResponses(
        {
          200: valueAnswer('The value.', refTo(Envelope)),
          304: emptyAnswer('The value still has the tag of `If-None-Match`.', true),
        },
        ['INVALID_KEY', 'KEY_NOT_FOUND', 'NOT_ACCEPTABLE', 'CONDITION_FAILED', 'RATE_LIMITED', 'TOO_STALE'],
      ),
    },
    handler: routeHandler(http, read),
  });
}

function read(http: HttpContext, request: FastifyRequest, reply: FastifyReply): void | Promise<void> {
  const key = keyOf(request);
  const answer = serviceOf(http, request).keyValues.get(namespaceOf(request), key, readOptionsOf(http, request));
  return answer instanceof Promise
    ? answer.then((later) => sendAnswer(http, request, reply, key, later))
    : sendAnswer(http, request, reply, key, answer);
}

function sendAnswer(
  http: HttpContext,
  request: FastifyRequest,
  reply: FastifyReply,
  key: string,
  answer: ReadAnswer,
): void | Promise<void> {
  const winner = answer.values[0];
  if (winner === undefined) {
    sendKeyNotFound(http, request, reply, key, answer.head);
    return;
  }
  const isRaw = (request.query as { raw?: string }).raw !== undefined;
  const wanted = isRaw ? 'bytes' : wantedForm(request.headers.accept, winner.contentType);
  const etag = wanted === 'bytes' ? rawTag(answer.head.etag) : answer.head.etag;
  const head = wanted === 'bytes' ? headOfOne(answer.head, winner) : answer.head;
  if (isUnchanged(request, answer, etag)) {
    // A 304 needs the `Vary` of the full answer (RFC 9110, 15.4.5).
    send(http, reply.raw, 304, headersWithoutBody(request, etag) + VARY + keyHeaders(request, head));
    return;
  }
  if (wanted === 'envelope')
    return sendRead(http, reply.raw, valueHeaders(request, head) + VARY, renderEnvelope(key, answer));
  const headers = `${commonHeaders(request.id, winner.contentType)}ETag: "${etag}"\r\n${VARY}${RAW_POLICY}`;
  const body = new JsonWriter();
  body.bytes(winner.body);
  return sendRead(http, reply.raw, headers + keyHeaders(request, head), body);
}

/** Raw bytes show the winner of a conflict only, so the next write must not replace the other values. */
function headOfOne(head: AnswerHead, { context }: SeenValue): AnswerHead {
  return context === undefined ? head : { context, etag: head.etag, session: head.session, receipt: head.receipt };
}

/** Whether the client already has this version in this form. @throws CONDITION_FAILED if `If-Match` names another version */
function isUnchanged(request: FastifyRequest, { head }: ReadAnswer, etag: string): boolean {
  const { 'if-match': match, 'if-none-match': noneMatch } = request.headers;
  if (match !== undefined && !namesVersion(match, head.etag)) {
    throw new MeridianError('CONDITION_FAILED', 'The value has changed: its tag is not in "If-Match".');
  }
  return noneMatch !== undefined && namesTag(noneMatch, etag);
}
