// Parses the body of an outer request, and decides which of its inner requests may run.

import { isUtf8 } from 'node:buffer';
import type { IncomingMessage } from 'node:http';
import { INNER_REQUESTS_MAX, type InnerRequest } from '@meridian/core/base/shared-requests';
import { PlainRequest } from '../connection/plain/plain-request.ts';
import { HEADER_BYTES_MAX } from '../limits.ts';
import { toStandardForm } from '../request/proxy-safe-form.ts';
import { parseQuery } from '../request/validators.ts';

/** The outer request's path, up to where an inner request's target begins. So a gateway's rules by path still hold. */
const OUTER_PATH = /^((?:\/namespaces\/[^/?#]+)?)(?:\/kv\/batch|(\/transaction))$/;
/** A request's method is replaced by one of these constants, which the router looks up faster. */
const METHODS = ['GET', 'POST', 'PATCH', 'PUT', 'DELETE'];
const OWN_HEADERS: ReadonlySet<string> = new Set([
  'accept',
  'accept-encoding',
  'content-type',
  'idempotency-key',
  'if-match',
  'if-none-match',
  'meridian-context',
  'meridian-guess',
  'meridian-overlap',
  'meridian-receipt',
  'meridian-session',
  'meridian-timeout',
]);
/** Only the outer request says who the client is, because only that has passed the gateways. */
const INHERITED_HEADERS = ['authorization', 'host', 'origin', 'traceparent', 'x-forwarded-for', 'x-request-id'];
const TARGET = /^[\x21\x22\x24-\x7e]*$/;
/** Visible ASCII, without the surrounding spaces that an HTTP parser would remove. */
const HEADER_VALUE = /^(?! )[\x20-\x7e]*(?<! )$/;
const NO_BODY = Buffer.alloc(0);

/** The path to which the targets of inner requests are appended. `undefined` if this path takes no shared requests. */
export function basePathOf(url: string): string | undefined {
  const [, namespace, transaction = '/kv/'] = OUTER_PATH.exec(url) ?? [];
  return namespace === undefined ? undefined : namespace + transaction;
}

/** Returns `undefined` if the body is malformed. */
export function parseInnerRequests(body: Buffer): readonly InnerRequest[] | undefined {
  let list: unknown;
  try {
    list = isUtf8(body) ? JSON.parse(body.toString()) : undefined;
  } catch {
    return undefined;
  }
  if (!Array.isArray(list) || list.length === 0 || list.length > INNER_REQUESTS_MAX) return undefined;
  return list.every(isInnerRequest) ? list : undefined;
}

function isInnerRequest(item: unknown): item is InnerRequest {
  if (!Array.isArray(item) || item.length > 4) return false;
  const [method, target, headers, body = ''] = item as readonly unknown[];
  const areTexts = typeof method === 'string' && typeof target === 'string' && typeof body === 'string';
  return areTexts && typeof headers === 'object' && headers !== null && !Array.isArray(headers);
}

/** The request as if it had arrived alone, after its query overrides. `undefined` if it must be sent alone. */
export function toPlainRequest(
  outer: IncomingMessage,
  basePath: string,
  [sentMethod, target, headers, text]: InnerRequest,
  allowsQueryOverrides: boolean,
): PlainRequest | undefined {
  const method = METHODS.find((known) => known === sentMethod);
  if (!method || !TARGET.test(target) || !areHeadersValid(headers, target.length)) return undefined;
  if (text !== undefined && method === 'GET') return undefined;
  const all = headers as Record<string, string>;
  for (const name of INHERITED_HEADERS) {
    const value = outer.headers[name];
    if (value !== undefined) all[name] = String(value);
  }
  const body = text === undefined ? NO_BODY : Buffer.from(text);
  if (method !== 'GET') all['content-length'] = String(body.length);
  const request = new PlainRequest(outer.socket, method, basePath + target, all, body);
  if (allowsQueryOverrides) toStandardForm(request);
  return isAllowed(request, basePath) ? request : undefined;
}

function areHeadersValid(headers: Readonly<Record<string, unknown>>, targetLength: number): boolean {
  let length = targetLength;
  for (const name in headers) {
    const value = headers[name];
    if (!OWN_HEADERS.has(name) || typeof value !== 'string' || !HEADER_VALUE.test(value)) return false;
    length += name.length + value.length;
  }
  return length <= HEADER_BYTES_MAX;
}

/** Whether the request is about a single key or is a transaction, and is no long poll. */
function isAllowed({ method, url }: PlainRequest, basePath: string): boolean {
  const queryAt = url.indexOf('?');
  const hasKey = (queryAt < 0 ? url.length : queryAt) > basePath.length;
  // A create and a transaction name their keys in the body. A `POST` to a longer path could be a batch.
  if (method === 'POST') return !hasKey;
  // The router ignores a trailing slash, so `/kv//` would be a listing.
  if (!hasKey || !basePath.endsWith('/kv/') || url[basePath.length] === '/') return false;
  return queryAt < 0 || method !== 'GET' || !('wait' in parseQuery(url.slice(queryAt + 1)));
}
