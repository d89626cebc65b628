import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http';
import type { Identity } from '../node/service/service.ts';
import type { HttpContext } from './http-context.ts';
import { cacheService } from './request/client.ts';
import { traceIdOf } from './request/trace-parent.ts';
import { logAndDestroyConnection, rejectBeforeRouting } from './response/send.ts';

/** Paths that need no credentials: health checks, the API description, the console, and the start page that leads to them. */
const PUBLIC_PATHS =
  /^\/(?:health(?:\/(?:live|ready|cluster))?\/?|openapi\.json\/?|console\/?|docs(?:\/[^?]*)?)?(?:\?|$)/;
/** This path returns more details to clients with the `monitor` permission. */
const HEALTH = /^\/health\/?(?:\?|$)/;

/**
 * Rejects requests from clients that have no permissions at all, before the body is read and before routing. All
 * requests pass through here, whether Node's HTTP parser or Meridian's fast path read them. Each route checks the
 * permissions for its own operation, including the routes of public paths.
 */
export function withAuthentication(http: HttpContext, handle: RequestListener): RequestListener {
  const { access } = http;
  if (access.isOpen) return handle;
  const proceed = (identity: Identity, request: IncomingMessage, response: ServerResponse): void => {
    // An identity has a `service` if the client has any permission. Other clients may use only the public paths.
    // The exception is /health with credentials that cannot be verified right now: they may entitle the client to more
    // details, so it gets an error instead of the public response.
    const isHealthWithUnverifiedCredentials = identity.isUnchecked && HEALTH.test(request.url ?? '');
    if (identity.service !== undefined || (isPublic(request) && !isHealthWithUnverifiedCredentials)) {
      cacheService(request, identity.service ?? access.publicService);
      handle(request, response);
      return;
    }
    const requestId = http.requestIds.idFor(request);
    const error = access.rejectCredentials(identity, {
      requestId,
      traceId: traceIdOf(request),
      address: http.clientAddresses.addressOf(request),
    });
    rejectBeforeRouting(http, request, response, error, requestId);
  };
  return (request, response) => {
    const { authorization } = request.headers;
    const certificate = authorization === undefined ? http.tls?.certificateOf(request.socket) : undefined;
    const identity = access.identify(authorization, certificate);
    // `identity` is a promise if the credentials must be verified asynchronously.
    if ('service' in identity) proceed(identity, request, response);
    else
      identity
        .then((verifiedIdentity) => {
          // Drop the request if the client has disconnected meanwhile: it may have sent the same write to another node.
          if (!request.socket.destroyed) proceed(verifiedIdentity, request, response);
        })
        .catch((thrown: unknown) => logAndDestroyConnection(http, request, thrown));
  };
}

function isPublic({ method, url = '', headers }: IncomingMessage): boolean {
  // Browsers send no credentials with a CORS preflight request.
  if (method === 'OPTIONS' && headers['access-control-request-method'] !== undefined) return true;
  return PUBLIC_PATHS.test(url);
}
