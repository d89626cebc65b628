import type { RequestListener } from 'node:http';

const CHECKED = /^\/(?:health(?:\/(?:live|ready|cluster))?\/?)?(?:\?|$)/;

/**
 * Turns the `OPTIONS` with which HAProxy checks a node into a `GET` of that health path, and of `/health/ready` for `/`. This comes
 * first, so that the check needs no token, and is neither queued nor limited. A browser's preflight stays what it is.
 */
export function withOptionsAsHealthCheck(handle: RequestListener): RequestListener {
  return (request, response) => {
    const { method, url = '' } = request;
    if (method === 'OPTIONS' && CHECKED.test(url) && request.headers['access-control-request-method'] === undefined) {
      request.method = 'GET';
      if (!url.startsWith('/health')) request.url = '/health/ready';
    }
    handle(request, response);
  };
}
