// Declares routes so that the compiler checks them against their schemas, from which the OpenAPI document and the
// client's types are generated. Fastify's type provider cannot check the responses, because handlers write them to the
// socket themselves.

import type { FastifyReply, FastifyRequest, FastifySchema, RouteOptions } from 'fastify';
import type { Static, TSchema } from 'typebox';
import type { RequestOptions } from '../../node/service/request.ts';
import type { Service } from '../../node/service/service.ts';
import type { App, HttpContext } from '../http-context.ts';
import { parseRequestOptions, serviceForCaller } from '../request/call.ts';
import { routeHandler } from './handler.ts';
import { send, sendJson } from './send.ts';

/**
 * A request type for a handler that is declared separately from its route. It lists the request parts
 * that the handler needs, which the route's schema must guarantee.
 */
export type RequestWith<Parts extends Partial<Record<'body' | 'params' | 'query', unknown>>> = FastifyRequest & Parts;

export interface JsonResponse<Body> {
  /** Default: 200. */
  readonly status?: number;
  readonly body?: Body;
  /** Additional headers in wire format, each as `Name: value\r\n`. */
  readonly headers?: string;
}

/** The values that `JSON.stringify` serializes to this JSON type. */
type Serializable<Json> = Json extends readonly (infer Item)[]
  ? readonly Serializable<Item>[]
  : Json extends object
    ? { readonly [Name in keyof Json]: Serializable<Json[Name]> | (undefined extends Json[Name] ? undefined : never) }
    : Json;

/** A value that may be sent in a response that declares this schema. */
export type JsonOf<Schema extends TSchema> = Serializable<Static<Schema>>;

/** The TypeScript type that `Schema` declares for its member `Name`, such as `body`. `unknown` if it has none. */
type Part<Schema, Name extends string> =
  Schema extends Record<Name, infer PartSchema extends TSchema> ? Static<PartSchema> : unknown;
/** A request whose body, path parameters and query have the types that a route's schema declares. */
export type RequestOf<Schema> = RequestWith<{
  body: Part<Schema, 'body'>;
  params: Part<Schema, 'params'>;
  query: Part<Schema, 'querystring'>;
}>;
/** The type of the JSON body that one of a route's responses declares. */
type BodyOf<Response> = Response extends { content: { 'application/json': infer Json } }
  ? Serializable<Part<Json, 'schema'>>
  : never;
/** A response whose body matches any of the responses in a route's schema. */
type ResponseOf<Schema extends FastifySchema> = JsonResponse<BodyOf<Schema['response'][keyof Schema['response']]>>;

export interface Route<Schema, Respond> extends Omit<RouteOptions, 'schema' | 'handler'> {
  readonly schema: Schema;
  readonly respond: NoInfer<Respond>;
}

type SendsResponse<Schema> = (
  http: HttpContext,
  request: RequestOf<Schema>,
  reply: FastifyReply,
) => void | Promise<void>;
type ReturnsResponse<Schema extends FastifySchema> = (
  service: Service,
  options: RequestOptions,
  request: RequestOf<Schema>,
) => Promise<ResponseOf<Schema>> | ResponseOf<Schema>;

/**
 * Declares a route whose handler writes its own response, such as a handler that forwards stored
 * bytes. Tests check these responses against their schemas.
 */
export function rawRoute<Schema extends FastifySchema>(
  app: App,
  http: HttpContext,
  { respond, ...route }: Route<Schema, SendsResponse<Schema>>,
): void {
  // Fastify validates each request against the schema before it calls the handler.
  app.route({
    ...(route as Omit<RouteOptions, 'handler'>),
    handler: routeHandler(http, respond as SendsResponse<unknown>),
  });
}

/**
 * Declares a route whose handler returns its response. The handler's `options` come from request headers such as
 * `Meridian-Timeout`, which are validated only if the route's schema declares them (`OptionsHeaders`).
 */
export function jsonRoute<Schema extends FastifySchema>(
  app: App,
  http: HttpContext,
  route: Route<Schema, ReturnsResponse<Schema>>,
): void {
  rawRoute(app, http, {
    ...route,
    respond: async (_http, request, reply) => {
      const {
        status = 200,
        body,
        headers = '',
      } = await route.respond(serviceForCaller(http, request), parseRequestOptions(http, request), request);
      if (body === undefined) send(http, reply.raw, status, `X-Request-Id: ${request.id}\r\n${headers}`);
      else sendJson(http, reply.raw, request.id, status, body, headers);
    },
  });
}
