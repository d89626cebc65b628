// Applies the rate limits per address and per client to HTTP requests.

import type { IncomingMessage, RequestListener } from 'node:http';
import type { LimitReached, RequestLimits } from '../node/service/request-limits.ts';
import type { HttpContext } from './http-context.ts';
import { cachedService } from './request/client.ts';
import { traceIdOf } from './request/trace-parent.ts';
import { rejectBeforeRouting } from './response/send.ts';

/** Health checks are exempt: a load balancer must not take a node out of service because its own probes were rate-limited. */
const HEALTH = /^\/health(?:\/(?:live|ready|cluster))?\/?(?:\?|$)/;

/**
 * Rejects requests from an address that exceeds its rate limit. Runs before authentication, to prevent brute-force
 * guessing of tokens.
 */
export function withAddressRateLimit(http: HttpContext, handle: RequestListener): RequestListener {
  return withRateLimit(http, handle, (limits, request) => {
    const address = http.clientAddresses.addressOf(request);
    return address === undefined ? undefined : limits.chargeAddress(address, 1);
  });
}

/** Rejects requests from a client that exceeds its rate limit, regardless of their source address. */
export function withClientRateLimit(http: HttpContext, handle: RequestListener): RequestListener {
  return withRateLimit(http, handle, (limits, request) => {
    const client = cachedService(request)?.client;
    return client && limits.chargeClient(client, 1);
  });
}

type Check = (limits: RequestLimits, request: IncomingMessage) => LimitReached | undefined;

function withRateLimit(http: HttpContext, handle: RequestListener, check: Check): RequestListener {
  const { requestLimits } = http;
  if (!requestLimits) return handle;
  return (request, response) => {
    const exceededLimit = HEALTH.test(request.url ?? '') ? undefined : check(requestLimits, request);
    if (!exceededLimit || http.admittedBatches.exempt(request)) {
      handle(request, response);
      return;
    }
    const requestId = http.requestIds.idFor(request);
    const error = requestLimits.reject(exceededLimit, {
      requestId,
      traceId: traceIdOf(request),
      address: http.clientAddresses.addressOf(request),
    });
    rejectBeforeRouting(http, request, response, error, requestId);
  };
}
