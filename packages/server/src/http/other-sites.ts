import type { IncomingMessage, RequestListener } from 'node:http';
import { MeridianError } from '@meridian/core/base/errors';
import type { HttpContext } from './http-context.ts';
import { isFromAllowedOrigin } from './response/cors.ts';
import { rejectBeforeRouting } from './response/send.ts';

const OTHER_HOST =
  'This node does not accept the name in the header "Host". Add the name to its setting --allowed-hosts.';
const OTHER_ORIGIN =
  'This node does not allow requests from pages of other origins. Add the origin of the page to its setting --cors-origins.';

/**
 * Rejects requests that a browser sends on behalf of another web site. A browser can reach nodes that the site itself cannot, and
 * presents its user's client certificate. All requests pass through here before any work is done for them.
 */
export function withCrossSiteGuard(
  http: HttpContext,
  allowedHosts: readonly string[],
  handle: RequestListener,
): RequestListener {
  const isForThisNode = createHostCheck(allowedHosts);
  return (request, response) => {
    if (!isForThisNode(request))
      rejectBeforeRouting(http, request, response, new MeridianError('FORBIDDEN', OTHER_HOST));
    else if (isUnsafeCrossOrigin(request) && !isFromAllowedOrigin(http.corsOrigins, request))
      rejectBeforeRouting(http, request, response, new MeridianError('FORBIDDEN', OTHER_ORIGIN));
    else handle(request, response);
  };
}

/**
 * Guards against DNS rebinding: a site points its own name at the node's address, so the browser
 * treats both as one origin. Only `Host` distinguishes them.
 */
function createHostCheck(allowedHosts: readonly string[]): (request: IncomingMessage) => boolean {
  if (allowedHosts.includes('*')) return () => true;
  const names = new Set(allowedHosts.map(normalizeHost));
  const wildcardSuffixes = [...names].filter((name) => name.startsWith('*.')).map((name) => name.slice(1));
  /** Cached because most requests have the same `Host` as the previous request. */
  let lastAllowedHost: string | undefined;
  return ({ headers: { host }, socket }) => {
    // Browsers always send the header. Health checks in HTTP/1.0 may not.
    if (host === lastAllowedHost || host === undefined) return true;
    const name = normalizeHost(host);
    if (names.has(name) || wildcardSuffixes.some((suffix) => name.endsWith(suffix))) {
      lastAllowedHost = host;
      return true;
    }
    // The node's own IP address is always accepted: load balancers and Prometheus use it, and it may change with every
    // start. DNS rebinding needs a name, so this is safe.
    const address = socket.localAddress?.replace(/^::ffff:(?=\d+\.)/, '');
    return address !== undefined && (name === address || name === `[${address}]`);
  };
}

/** The host in lower case, without a port and without the trailing dot of a fully qualified name. */
function normalizeHost(host: string): string {
  return host.toLowerCase().replace(/\.?(?::\d*)?$/, '');
}

/** Whether a cross-origin page is trying to change something, or to embed a response, such as a value as a script. */
function isUnsafeCrossOrigin({ method, headers }: IncomingMessage): boolean {
  const { origin, 'sec-fetch-site': site } = headers;
  // Not cross-origin: the browser reports the same origin or a direct user action, or neither header was sent.
  if (site === undefined ? origin === undefined : site === 'same-origin' || site === 'none') return false;
  const isRead = method === 'GET' || method === 'HEAD' || method === 'OPTIONS';
  if (site !== undefined) {
    // Navigations and CORS reads are safe: the page cannot see the target of a link, and the browser hides
    // a response without CORS headers from the page.
    return !isRead || (headers['sec-fetch-mode'] !== 'cors' && headers['sec-fetch-dest'] !== 'document');
  }
  // Browsers send `Sec-Fetch-Site` only over TLS and to loopback. Elsewhere `Cross-Origin-Resource-Policy` protects reads.
  if (isRead || origin === `http://${headers.host}` || origin === `https://${headers.host}`) return false;
  // `Origin` differs from `Host`, but the page may be the console behind a proxy that changed `Host`. The console sends
  // `Meridian-Timeout`, which a page of another origin can send only after a successful preflight.
  return headers['meridian-timeout'] === undefined;
}
