// Responds to requests that fail outside a route's handler: an unknown path or method, a malformed URL, or a request
// that Fastify could not parse or validate.

import { MeridianError } from '@meridian/core/base/errors';
import type { FastifyError, FastifyReply, FastifyRequest } from 'fastify';
import type { App, HttpContext } from '../http-context.ts';
import { UnknownNameError } from '../request/unknown-names.ts';
import { ACCEPT_PATCH_HEADER, headerLine, sendFailure } from './send.ts';

/** Installs handlers that convert Fastify's own errors to Meridian's error responses. */
export function installErrorHandlers(app: App, http: HttpContext, paths: PathMethods): void {
  app.setErrorHandler((error: FastifyError, request, reply) => {
    // Fastify's error for the method QUERY at a path without a route for it.
    if (error.code === 'FST_ERR_ROUTE_MISSING_CONTENT_TYPE') {
      sendNoRoute(http, request, reply, paths);
      return;
    }
    // If tracing is enabled, records the route in the request's span.
    http.spans?.openSpanOf(request.raw)?.onRoute(request);
    const failure =
      error instanceof UnknownNameError
        ? error.withAdviceForRoute(request.routeOptions.schema)
        : toMeridianError(error);
    sendFailure(http, reply.raw, request.id, failure);
  });
  app.setNotFoundHandler((request, reply) => {
    sendNoRoute(http, request, reply, paths);
  });
}

/** Responds to requests that fail before the router has found a route. */
export function failBeforeRoute(
  http: HttpContext,
  error: FastifyError,
  request: FastifyRequest,
  reply: FastifyReply,
): void {
  sendFailure(
    http,
    reply.raw,
    request.id,
    error.code === 'FST_ERR_BAD_URL' ? badPath(request.raw.url ?? '') : toMeridianError(error),
  );
}

function badPath(url: string): MeridianError {
  if (/^(?:\/namespaces\/[^/]*)?\/kv\//.test(url)) {
    return new MeridianError('INVALID_KEY', 'The key must be percent-encoded UTF-8.');
  }
  return new MeridianError('INVALID_REQUEST', 'The path must be percent-encoded UTF-8.');
}

function toMeridianError(error: FastifyError): unknown {
  if (error instanceof MeridianError) return error;
  switch (error.code) {
    case 'FST_ERR_CTP_INVALID_MEDIA_TYPE':
      return new MeridianError('UNSUPPORTED_MEDIA_TYPE', 'The "Content-Type" must have the form type/subtype.');
    case 'FST_ERR_MAX_PARAM_LENGTH':
      return new MeridianError('INVALID_KEY', 'The path is too long for any key. Use a shorter key.');
    default:
      return error;
  }
}

function noSuchPath(): MeridianError {
  return new MeridianError('NO_SUCH_PATH', 'There is nothing at this path. See /docs or /openapi.json for all paths.');
}

function sendNoRoute(http: HttpContext, request: FastifyRequest, reply: FastifyReply, paths: PathMethods): void {
  const path = (request.raw.url ?? '').split('?', 1)[0] as string;
  const methods = paths.methodsAt(path);
  if (methods.length === 0) {
    sendFailure(http, reply.raw, request.id, noSuchPath());
    return;
  }
  const allow = methods.join(', ');
  // A browser sends a preflight before a page's cross-origin request. If any origin is allowed, `handleCors` has
  // already responded.
  const isPreflight = request.method === 'OPTIONS' && request.headers['access-control-request-method'] !== undefined;
  const detail = isPreflight
    ? 'This node does not allow requests from pages of other origins. Add the origin of the page to its setting --cors-origins.'
    : `This path does not support the method. Use ${allow}.`;
  const error = new MeridianError('METHOD_NOT_ALLOWED', detail, { allow: methods });
  const acceptPatchHeader = methods.includes('PATCH') ? ACCEPT_PATCH_HEADER : '';
  sendFailure(http, reply.raw, request.id, error, headerLine('Allow', allow) + acceptPatchHeader);
}

/** The methods that each path supports. The router cannot list them, because it looks up the method first. */
export class PathMethods {
  readonly #patterns = new Map<string, { readonly regex: RegExp; readonly methods: Set<string> }>();

  add(url: string, methods: string | readonly string[]): void {
    const path = url.replace(/\/$/, '');
    let pattern = this.#patterns.get(path);
    if (!pattern) {
      const source = path
        .replace(/[.*+?^${}()|[\]\\]/g, '\\$&')
        .replace(/:[a-z]+/g, '[^/]+')
        .replace(/\\\*$/, '.+');
      pattern = { regex: new RegExp(`^${source}/?$`), methods: new Set() };
      this.#patterns.set(path, pattern);
    }
    for (const method of [methods].flat()) pattern.methods.add(method);
  }

  /** The supported methods in alphabetical order. Empty if no route matches the path. */
  methodsAt(path: string): readonly string[] {
    const methods = new Set<string>();
    for (const pattern of this.#patterns.values()) {
      if (pattern.regex.test(path)) for (const method of pattern.methods) methods.add(method);
    }
    return [...methods].sort();
  }
}
