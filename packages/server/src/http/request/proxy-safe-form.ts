// Proxies resend some methods, and normalize paths. To avoid both, a client can send a request's method and key as
// query parameters: the *proxy-safe form*. This file converts such a request back before it is routed.

import type { IncomingMessage, RequestListener } from 'node:http';

const METHOD = /^method=(PUT|PATCH|DELETE)$/i;
const KEY = 'key=';
/** A path that has `-` in place of the key. */
const PLACEHOLDER_KEY_PATH = /^(?:\/result-of)?(?:\/namespaces\/[^/]+)?\/kv\/-$/;

/**
 * Wraps `handle`, so that it receives every request in the standard form.
 * - `POST …?method=PUT` is a `PUT`, because a proxy may resend a `PUT` or `DELETE` to another node, which would apply
 *   it twice. Proxies do not resend a `POST`.
 * - `/kv/-?key=a//b` addresses the key `a//b`, because proxies normalize paths, but not queries.
 * These are parameters and not headers, so that a node that does not support them rejects the request.
 */
export function fromProxySafeForm(handle: RequestListener): RequestListener {
  return (request, response) => {
    toStandardForm(request);
    handle(request, response);
  };
}

/**
 * Rewrites the request in place: moves `method` and `key` from the query into the request's method and path.
 * A second `method` or `key` stays in the query, where the route rejects it.
 */
export function toStandardForm(request: Pick<IncomingMessage, 'method' | 'url'>): void {
  const { url = '' } = request;
  if (!url.includes(request.method === 'POST' ? '?' : '/kv/-?')) return;
  const queryAt = url.indexOf('?');
  let path = url.slice(0, queryAt);
  const parameters = url.slice(queryAt + 1).split('&');
  const extractParameter = (matches: (parameter: string) => boolean): string | undefined => {
    const at = parameters.findIndex(matches);
    return at < 0 ? undefined : parameters.splice(at, 1)[0];
  };
  const method = request.method === 'POST' ? extractParameter((one) => METHOD.test(one)) : undefined;
  if (method) request.method = method.slice('method='.length).toUpperCase();
  // A request that is still a `POST` keeps `key` in its query. Otherwise `?key=batch` would become `POST /kv/batch`.
  const mayHaveKey = request.method !== 'POST' && PLACEHOLDER_KEY_PATH.test(path);
  // Only a prefix deletion may have an empty key. A read with an empty key would become a listing.
  const key = mayHaveKey
    ? extractParameter((one) => one.startsWith(KEY) && (one !== KEY || request.method === 'DELETE'))
    : undefined;
  if (key !== undefined) path = path.slice(0, -1) + reencodeForPath(key.slice(KEY.length));
  request.url = parameters.length === 0 ? path : `${path}?${parameters.join('&')}`;
}

/** Re-encodes a query value for use in a path. Percent signs are left unchanged, so that the router validates them. */
function reencodeForPath(inQuery: string): string {
  return inQuery.replaceAll(/[+/?#;]/g, (character) => encodeURIComponent(character === '+' ? ' ' : character));
}
