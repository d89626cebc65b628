import { problemOf } from './errors.ts';

/** What the first line of a request says. */
export interface Target {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  /** A key in it is encoded as a whole, with its slashes. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string | number | boolean | undefined>> | undefined;
}

/** `isNew`: nodes before 0.8.0 refuse it. */
type Form = Target & { readonly isNew: boolean };

const KEY_PATH = /^((?:\/namespaces\/[^/]+)?\/kv\/)([^/]*)$/;
/** Proxies merge slashes, resolve dots, take a backslash for a slash, and refuse control characters. */
const ALTERED_IN_PATHS = /(?:^|\/)\.{0,2}(?:\/|$)|[\\\p{Cc}]/u;

/**
 * The form of a request that proxies neither repeat nor change. nginx repeats a `PUT` or `DELETE` at the next node when one fails, and the
 * answer to the second copy would be false. Apache refuses `%2F` in a path. So such a write is sent as a `POST`, with its method in the
 * query, and a key has plain slashes, or is in the query too.
 *
 * Older nodes must refuse the new form with a known answer. So it avoids the paths at which they take a `POST`: `/kv/` and `/kv/batch`.
 */
export function proxySafeForm(request: Target): Form {
  const { method, query } = request;
  const isRetriedByProxies = method === 'PUT' || method === 'DELETE';
  const { keys, key } = keyIn(request) ?? {};
  if (key !== undefined && (ALTERED_IN_PATHS.test(key) || (isRetriedByProxies && key === 'batch'))) {
    const path = `${keys}-`;
    if (method === 'GET') return { method, path, query: { ...query, key }, isNew: true };
    return { method: 'POST', path, query: { ...query, key, method }, isNew: true };
  }
  const form = olderForm(request);
  return isRetriedByProxies ? { method: 'POST', path: form.path, query: { ...query, method }, isNew: true } : form;
}

/** The form that all nodes take. A key has plain slashes unless they could change it. */
export function olderForm(request: Target): Form {
  const { method, path, query } = request;
  const hasPlainSlashes = path.includes('%2F') && !ALTERED_IN_PATHS.test(keyIn(request)?.key ?? '');
  return { method, path: hasPlainSlashes ? path.replaceAll(/%2F(?=[^/]*$)/g, '/') : path, query, isNew: false };
}

/** The key is empty for the deletion of a prefix. */
function keyIn({ method, path }: Target): { readonly keys: string; readonly key: string } | undefined {
  const [, keys, key = ''] = KEY_PATH.exec(path) ?? [];
  if (keys === undefined || method === 'POST' || (method === 'GET' && key === '')) return undefined;
  return { keys, key: decodeURIComponent(key) };
}

/** Whether a node has refused the new form as such, and so has done nothing. */
export function refusesNewForm(response: { readonly status: number; readonly bytes: Uint8Array }): boolean {
  if (response.status !== 400) return response.status === 405;
  const { code, figures } = problemOf(response);
  return code === 'INVALID_PARAMETER' && figures.parameter === 'key';
}
