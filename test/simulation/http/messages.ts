// The bytes of HTTP/1.1 requests and responses, as far as the client's calls need them. A chunked response arrives whole.

import { SHARED_REQUESTS_MEDIA } from '@meridian/core/base/shared-requests';

/** A request that the client has passed to `fetch`. */
export interface SentRequest {
  readonly method: string;
  readonly url: URL;
  /** The names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | undefined;
}

const END_OF_HEAD = '\r\n\r\n';

export function requestOf(url: unknown, { method = 'GET', headers, body }: RequestInit = {}): SentRequest {
  return {
    method,
    url: new URL(String(url)),
    headers: Object.fromEntries(new Headers(headers)),
    body: body === undefined ? undefined : Buffer.from(body as string | Uint8Array),
  };
}

export function bytesOf({ method, url, headers, body = Buffer.alloc(0) }: SentRequest): Buffer {
  const all = { host: url.host, ...headers, ...(method !== 'GET' && { 'content-length': body.length }) };
  const lines = Object.entries(all).map(([name, value]) => `${name}: ${value}`);
  const head = [`${method} ${url.pathname}${url.search} HTTP/1.1`, ...lines].join('\r\n');
  return Buffer.concat([Buffer.from(head + END_OF_HEAD, 'latin1'), body]);
}

/** `undefined` while a part of the response is missing. */
export function responseIn(bytes: Buffer): Response | undefined {
  const headBytes = bytes.indexOf(END_OF_HEAD);
  if (headBytes < 0) return undefined;
  const [statusLine = '', ...lines] = bytes.toString('latin1', 0, headBytes).split('\r\n');
  const headers = new Headers(lines.map((line) => line.split(/: (.*)/, 2) as [string, string]));
  const rest = bytes.subarray(headBytes + END_OF_HEAD.length);
  const body = headers.has('transfer-encoding') ? joinChunks(rest) : rest;
  if (!body || body.length < Number(headers.get('content-length'))) return undefined;
  return new Response(body.length > 0 ? new Uint8Array(body) : null, {
    status: Number(statusLine.split(' ')[1]),
    headers,
  });
}

/** `undefined` until the last chunk has arrived. */
function joinChunks(bytes: Buffer): Buffer | undefined {
  const chunks: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const start = bytes.indexOf('\r\n', at) + 2;
    const length = Number.parseInt(bytes.toString('latin1', at, start), 16);
    if (length === 0) return Buffer.concat(chunks);
    chunks.push(bytes.subarray(start, start + length));
    at = start + length + 2;
  }
  return undefined;
}

export function isOuterRequest({ headers }: Pick<SentRequest, 'headers'>): boolean {
  return headers['content-type'] === SHARED_REQUESTS_MEDIA;
}

/** The error of Node's `fetch`. */
export function fetchFailure(code: 'ECONNREFUSED' | 'ECONNRESET'): TypeError {
  return new TypeError('fetch failed', { cause: Object.assign(new Error(code), { code }) });
}
