// Encodes a request's method and key so that proxies neither retry nor alter it, with a plain form as the fallback.

import { problemOf } from '../api/errors.ts';

/** The contents of an HTTP request line. */
export interface Target {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  /** A key in the path is URL-encoded as a whole, including its slashes. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>> | undefined;
}

/** A request line as it is sent. `hasOverride`: its query holds the method or the key, which a gateway may reject. */
type Form = Target & { readonly hasOverride: boolean };

const KEY_PATH = /^((?:\/namespaces\/[^/]+)?\/kv\/)([^/]*)$/;
/**
 * Matches keys that are unsafe in a path: proxies merge slashes, resolve dot segments, treat a
 * backslash as a slash, and reject control characters.
 */
const ALTERED_IN_PATHS = /(?:^|\/)\.{0,2}(?:\/|$)|[\\\p{Cc}]/u;

/**
 * The form of a request that proxies neither retry nor alter. nginx retries a failed `PUT` or `DELETE` on the next node, and
 * the response to the duplicate would be wrong. So `PUT /kv/a` is sent as `POST /kv/a?method=PUT`.
 * Apache rejects `%2F` in a path, so a key's slashes stay unescaped. A key that proxies would then alter, such as
 * `a//b`, moves to the query, and `-` takes its place: `GET /kv/-?key=a%2F%2Fb`.
 * A node with `--query-overrides off` must reject this form rather than misread it. It would take
 * `POST /kv/batch?method=PUT` for a batch, and accepts a `POST` to `/kv/` too.
 * So a `PUT` or `DELETE` of the key `batch` also uses `/kv/-`, and so does a
 * prefix delete (`DELETE /kv/`), whose key is empty.
 */
export function proxySafeForm(request: Target): Form {
  const { method, query } = request;
  const isRetriedByProxies = method === 'PUT' || method === 'DELETE';
  const { keys: basePath, key } = splitKeyPath(request) ?? {};
  if (key !== undefined && (ALTERED_IN_PATHS.test(key) || (isRetriedByProxies && key === 'batch'))) {
    const path = `${basePath}-`;
    if (method === 'GET') return { method, path, query: { ...query, key }, hasOverride: true };
    return { method: 'POST', path, query: { ...query, key, method }, hasOverride: true };
  }
  const form = plainForm(request);
  return isRetriedByProxies
    ? { method: 'POST', path: form.path, query: { ...query, method }, hasOverride: true }
    : form;
}

/** The form without query overrides. A key's slashes are unescaped, unless a proxy could then alter the key. */
export function plainForm(request: Target): Form {
  const { method, path, query } = request;
  const hasPlainSlashes = path.includes('%2F') && !ALTERED_IN_PATHS.test(splitKeyPath(request)?.key ?? '');
  return { method, path: hasPlainSlashes ? path.replaceAll(/%2F(?=[^/]*$)/g, '/') : path, query, hasOverride: false };
}

/**
 * Splits `/kv/a` into the base path `/kv/` (`keys`) and the key `a`. The key is empty for a prefix delete. Returns
 * `undefined` for a POST, a listing, or any other route.
 */
function splitKeyPath({ method, path }: Target): { readonly keys: string; readonly key: string } | undefined {
  const [, keys, key = ''] = KEY_PATH.exec(path) ?? [];
  if (keys === undefined || method === 'POST' || (method === 'GET' && key === '')) return undefined;
  return { keys, key: decodeURIComponent(key) };
}

/** Whether a node rejected a request because it does not allow query overrides, and therefore did nothing. */
export function rejectsOverrides(response: { readonly status: number; readonly bytes: Uint8Array }): boolean {
  if (response.status !== 400) return response.status === 405;
  const { code, figures } = problemOf(response);
  return code === 'INVALID_PARAMETER' && figures.parameter === 'key';
}
