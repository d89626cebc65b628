// The routes that list and restore a key's ledger entries: values that lost a conflict under last writer wins.

import { Type } from 'typebox';
import { checkKey } from '../../../admission/check-key.ts';
import type { App, HttpContext } from '../../http-context.ts';
import { namespaceFromPath, parseRequestOptions, serviceForCaller } from '../../request/call.ts';
import { renderLedger, sendWriteResult, sessionHeader } from '../../response/envelope.ts';
import { commonHeaders, JSON_TYPE, sendReadResponse } from '../../response/send.ts';
import { rawRoute } from '../../response/typed-route.ts';
import { jsonResponse, operationResponses, responseWithHeaders, WRITE_ERRORS } from '../responses.ts';
import {
  AnyValue,
  model,
  NamespaceParams,
  nullable,
  OptionsHeaders,
  OptionsQuery,
  strictModel,
  strictObject,
  stringEnum,
  Time,
  WriteResultSchema,
} from '../schemas.ts';

const LedgerPage = model('Ledger', {
  items: Type.Array(
    model('LedgerEntry', {
      id: Type.String({
        description: 'To restore this value, send this id to `POST /namespaces/{ns}/ledger/restore`.',
      }),
      key: Type.String(),
      value: AnyValue,
      encoding: Type.Optional(stringEnum(['base64'])),
      contentType: Type.Optional(Type.String()),
      time: Time,
      region: nullable(Type.String()),
      expiresAt: nullable(Time),
      /** When the value lost the conflict, and so became hidden from reads. */
      hiddenAt: Time,
    }),
  ),
});

const tags = ['Namespaces'];

export function ledgerRoutes(app: App, http: HttpContext): void {
  rawRoute(app, http, {
    method: 'GET',
    url: '/namespaces/:ns/ledger',
    config: { readsSeveralValues: true },
    schema: {
      tags,
      operationId: 'getLedger',
      summary: 'List values hidden by a later concurrent write',
      params: NamespaceParams,
      querystring: strictObject({ ...OptionsQuery.properties, key: Type.String() }),
      headers: OptionsHeaders,
      response: operationResponses({ 200: jsonResponse("The key's hidden values, newest first.", LedgerPage) }, [
        'INVALID_KEY',
        'RATE_LIMITED',
      ]),
    },
    respond: async (_, request, reply) => {
      const key = checkKey(request.query.key);
      const { items, session } = await serviceForCaller(http, request).ledger.list(
        namespaceFromPath(request),
        key,
        parseRequestOptions(http, request, reply.raw),
      );
      const headers = `${commonHeaders(request.id, JSON_TYPE)}${sessionHeader(session)}Vary: Accept-Encoding\r\n`;
      await sendReadResponse(http, reply.raw, headers, renderLedger(items));
    },
  });
  rawRoute(app, http, {
    method: 'POST',
    url: '/namespaces/:ns/ledger/restore',
    config: { body: 'json' },
    schema: {
      tags,
      operationId: 'restoreFromLedger',
      summary: 'Restore a hidden value with a new write',
      params: NamespaceParams,
      querystring: OptionsQuery,
      headers: OptionsHeaders,
      body: strictModel('LedgerEntryId', { key: Type.String(), id: Type.String({ minLength: 1, maxLength: 300 }) }),
      response: operationResponses({ 200: responseWithHeaders('Restored.', WriteResultSchema) }, [
        'INVALID_KEY',
        'LEDGER_ENTRY_NOT_FOUND',
        'QUOTA_EXCEEDED',
        ...WRITE_ERRORS,
      ]),
    },
    respond: async (_, request, reply) => {
      const { key, id } = request.body;
      const result = await serviceForCaller(http, request).ledger.restore(
        namespaceFromPath(request),
        checkKey(key),
        id,
        parseRequestOptions(http, request),
      );
      sendWriteResult(http, request, reply, 200, key, result);
    },
  });
}
