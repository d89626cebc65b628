// Sends requests over real connections, so that the limits on headers and the fast path of the server apply.

import { once } from 'node:events';
import { Agent, type IncomingMessage, request as startRequest } from 'node:http';
import { text } from 'node:stream/consumers';
import { orUndefined } from '@meridian/core/base/or-undefined';
import { RECORD_SEPARATOR, RESULTS_MEDIA } from '@meridian/core/base/streamed-batch';
import { type Fields, type HttpRequest, jsonOf, resolve, type Seen } from './steps.ts';

export interface HttpResult {
  readonly status: number;
  readonly headers: IncomingMessage['headers'];
  /** Parsed, if it is JSON. */
  readonly body: unknown;
}

export class HttpClient {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #port: number;

  constructor(port: number) {
    this.#port = port;
  }

  /** Resolves once the headers of the response have come. */
  async open({ method, path, query, headers, json, bytes }: HttpRequest, seen: Seen): Promise<IncomingMessage> {
    const search = new URLSearchParams(definedFields(query, seen)).toString();
    const body = json ? Buffer.from(jsonOf(json, seen)) : bytes;
    const request = startRequest({
      ...{ host: '127.0.0.1', port: this.#port, agent: this.#agent, maxHeaderSize: 1024 * 1024 },
      method,
      path: search ? `${path}?${search}` : path,
      headers: { ...(json && { 'Content-Type': 'application/json' }), ...definedFields(headers, seen) },
    });
    const [response] = await once(request.end(body), 'response');
    return response;
  }

  async send(request: HttpRequest, seen: Seen): Promise<HttpResult> {
    return resultOf(await this.open(request, seen));
  }

  close(): void {
    this.#agent.destroy();
  }
}

export async function resultOf(response: IncomingMessage): Promise<HttpResult> {
  const { statusCode: status = 0, headers } = response;
  const body = await text(response);
  if (headers['content-type'] !== RESULTS_MEDIA) return { status, headers, body: parseExactly(body) ?? body };
  // A streamed batch returns each result as soon as it is ready.
  const results = body.split(RECORD_SEPARATOR).slice(1).map(parseExactly) as { readonly at: number }[];
  return { status, headers, body: results.toSorted((one, other) => one.at - other.at) };
}

/** Keeps the digits of a number that JavaScript would round, as a string. */
export function parseExactly(json: string): unknown {
  const keepDigits = (_name: string, value: unknown, { source }: { source?: string } = {}) =>
    typeof value === 'number' && String(value) !== source ? source : value;
  return orUndefined(() => JSON.parse(json, keepDigits));
}

function definedFields(fields: Fields | undefined, seen: Seen): Record<string, string> {
  const resolved = Object.entries(fields ?? {}).map(([name, value]) => [name, resolve(value, seen)]);
  return Object.fromEntries(resolved.filter(([, value]) => value !== undefined));
}
