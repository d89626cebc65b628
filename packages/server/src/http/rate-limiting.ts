import type { IncomingMessage, RequestListener } from 'node:http';
import type { LimitReached, RequestLimits } from '../node/service/request-limits.ts';
import type { HttpContext } from './http-context.ts';
import { cachedService } from './request/client.ts';
import { traceIdOf } from './request/trace-parent.ts';
import { reject } from './response/send.ts';

/** A load balancer must not take a node out of service because of its own questions. */
const HEALTH = /^\/health(?:\/(?:live|ready|cluster))?\/?(?:\?|$)/;

/** Refuses requests from an address that sends too many. This comes before the credentials, so that nobody can try many tokens. */
export function limitedByAddress(http: HttpContext, handle: RequestListener): RequestListener {
  return limited(http, handle, (limits, request) => {
    const address = http.addresses.of(request);
    return address === undefined ? undefined : limits.countAddress(address, 1);
  });
}

/** Refuses requests of a client that sends too many, wherever they come from. */
export function limitedByToken(http: HttpContext, handle: RequestListener): RequestListener {
  return limited(http, handle, (limits, request) => {
    const client = cachedService(request)?.client;
    return client && limits.countClient(client, 1);
  });
}

type Check = (limits: RequestLimits, request: IncomingMessage) => LimitReached | undefined;

function limited(http: HttpContext, handle: RequestListener, check: Check): RequestListener {
  const { requestLimits } = http;
  if (!requestLimits) return handle;
  return (request, response) => {
    const reached = HEALTH.test(request.url ?? '') ? undefined : check(requestLimits, request);
    if (!reached) {
      handle(request, response);
      return;
    }
    const requestId = http.ids.of(request);
    const error = requestLimits.reject(reached, {
      requestId,
      traceId: traceIdOf(request),
      address: http.addresses.of(request),
    });
    reject(http, request, response, error, requestId);
  };
}
