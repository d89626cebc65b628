import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Identity } from '../node/service/service.ts';
import type { HttpContext } from './http-context.ts';
import { cacheService } from './request/client.ts';
import { traceIdOf } from './request/trace-parent.ts';
import { abort, reject } from './response/send.ts';

/** Paths that need no credentials: health checks, the description of the API, the console, and the start page, which leads there. */
const PUBLIC = /^\/(?:health(?:\/(?:live|ready|cluster))?\/?|openapi\.json\/?|console\/?|docs(?:\/[^?]*)?)?(?:\?|$)/;
/** Shows more to clients with the right `monitor`. */
const HEALTH = /^\/health\/?(?:\?|$)/;

/**
 * Refuses requests that nothing is allowed to, before their body is read and before the router looks for their path. Both
 * HTTP readers pass their requests through here. Routes check the rights on what they do, also those of public paths.
 */
export function authenticated(http: HttpContext, handle: RequestListener): RequestListener {
  const { access } = http;
  if (access.isOpen) return handle;
  const proceed = (identity: Identity, request: IncomingMessage, response: ServerResponse): void => {
    const mayShowMore = identity.isUnchecked && HEALTH.test(request.url ?? '');
    if (identity.service !== undefined || (isPublic(request) && !mayShowMore)) {
      cacheService(request, identity.service ?? access.publicService);
      handle(request, response);
      return;
    }
    const requestId = http.ids.of(request);
    const error = access.refuse(identity, {
      requestId,
      traceId: traceIdOf(request),
      address: http.addresses.of(request),
    });
    reject(http, request, response, error, requestId);
  };
  return (request, response) => {
    const { authorization } = request.headers;
    const certificate = authorization === undefined ? http.tls?.certificateOf(request.socket) : undefined;
    const identity = access.identify(authorization, certificate);
    if ('service' in identity) proceed(identity, request, response);
    else
      identity
        .then((verified) => {
          // A client that has left may have sent the same write to another node.
          if (!request.socket.destroyed) proceed(verified, request, response);
        })
        .catch((thrown: unknown) => abort(http, request, thrown));
  };
}

function isPublic({ method, url = '', headers }: IncomingMessage): boolean {
  // Browsers send no credentials when they ask whether a page may send a request.
  if (method === 'OPTIONS' && headers['access-control-request-method'] !== undefined) return true;
  return PUBLIC.test(url);
}
