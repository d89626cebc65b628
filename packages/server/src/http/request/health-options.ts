import type { RequestListener } from 'node:http';

const HEALTH_CHECK_PATH = /^\/(?:health(?:\/(?:live|ready|cluster))?\/?)?(?:\?|$)/;

/**
 * Converts HAProxy's `OPTIONS` health check into a `GET` of the same health path, or for `/` of the check for routing. Runs
 * first, so that the check needs no token and is neither queued nor rate-limited. A browser's preflight is left
 * unchanged.
 */
export function withOptionsAsHealthCheck(handle: RequestListener): RequestListener {
  return (request, response) => {
    const { method, url = '' } = request;
    if (
      method === 'OPTIONS' &&
      HEALTH_CHECK_PATH.test(url) &&
      request.headers['access-control-request-method'] === undefined
    ) {
      request.method = 'GET';
      if (!url.startsWith('/health')) request.url = '/health/ready?data=false';
    }
    handle(request, response);
  };
}
