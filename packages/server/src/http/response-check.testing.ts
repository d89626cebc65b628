// The compiler cannot check the responses of a `rawRoute`, which are written as bytes. So the tests check each one that they receive.

import { subscribe } from 'node:diagnostics_channel';
import { Ajv } from 'ajv';
import type { FastifyInstance, FastifyRequest, LightMyRequestResponse } from 'fastify';

type Responses = Record<number, { readonly content?: Record<string, { readonly schema: object }> }>;

const ajv = new Ajv({ strict: false, validateFormats: false, meta: false, validateSchema: false });
const closedSchemas = new WeakMap<object, object>();
const requests = new WeakMap<object, FastifyRequest>();

// A server accepts no more hooks once `createHttpServer` has returned it.
subscribe('fastify.initialization', (message) => {
  (message as { fastify: FastifyInstance }).fastify.addHook('onRequest', (request, _reply, done) => {
    requests.set(request.raw, request);
    done();
  });
});

/** @throws if a successful JSON response does not match the schema of its route */
export function checkResponse(response: LightMyRequestResponse): LightMyRequestResponse {
  const { statusCode, headers, body, raw } = response;
  const request = requests.get(raw.req);
  const responses = request?.routeOptions.schema?.response as Responses | undefined;
  const isJson = String(headers['content-type']).startsWith('application/json') && !headers['content-encoding'];
  if (!request || !responses || !isJson || statusCode >= 300 || body === '') return response;
  const isRawValue = String(headers['content-security-policy']).startsWith('sandbox');
  if (isRawValue) return response;
  const schema = responses[statusCode]?.content?.['application/json']?.schema;
  if (ajv.validate(schema ? closed(schema) : false, response.json())) return response;
  throw new Error(
    `The response ${statusCode} to ${request.method} ${request.url} breaks its schema: ${JSON.stringify(ajv.errors)}`,
  );
}

/** Forbids undeclared fields, which generated clients would drop. */
function closed(schema: object): object {
  const close = (_name: string, part: { type?: unknown; properties?: unknown } | null): unknown =>
    part?.type === 'object' && part.properties ? { additionalProperties: false, ...part } : part;
  if (!closedSchemas.has(schema)) closedSchemas.set(schema, JSON.parse(JSON.stringify(schema), close));
  return closedSchemas.get(schema) as object;
}
