// Sends requests directly through undici's low-level `dispatch` API, bypassing `fetch`.

import type { HttpResponse } from '../http/messages.ts';
import { acceptedCodings, decoded } from './content-codings.ts';
import { failureOf } from './fetch-failures.ts';
import { abortError, type Exchange, NoResponse, type OutgoingRequest } from './transport.ts';
import type { Dispatcher } from './undici.ts';

type HeaderFields = Record<string, string | readonly string[] | undefined>;

/**
 * Sends a non-streaming request through undici's `dispatch`. `prefix` is the endpoint's path. The returned `Exchange`
 * has the pending response, and can abort the request.
 */
export function dispatch(dispatcher: Dispatcher, origin: string, prefix: string, request: OutgoingRequest): Exchange {
  const { method, target, headers, body = null } = request;
  // A proxy that compresses a body holds back its parts.
  headers['accept-encoding'] = request.onPart ? 'identity' : acceptedCodings();
  // The same header that `fetch` sends. Some firewalls reject a request without it.
  headers['user-agent'] = 'node';
  const handler = new Handler(request);
  // `idempotent: false` tells undici that the request is unsafe to resend. Retries are up to the retry policy.
  dispatcher.dispatch({ origin, path: prefix + target, method, headers, body, idempotent: false }, handler);
  return handler;
}

class ResponseHeaders {
  readonly #fields: HeaderFields;

  constructor(fields: HeaderFields) {
    this.#fields = fields;
  }

  get(name: string): string | null {
    const value = this.#fields[name];
    return typeof value === 'object' ? value.join(', ') : (value ?? null);
  }

  has(name: string): boolean {
    return this.#fields[name] !== undefined;
  }
}

/**
 * Implements both of undici's handler interfaces. Version 6 calls `onConnect`, `onHeaders`, `onData`, `onComplete` and
 * `onError`. Later versions call `onRequestStart` and the `onResponse...` methods.
 */
class Handler implements Exchange {
  readonly response: Promise<HttpResponse>;
  readonly #onHead: OutgoingRequest['onHead'];
  #onPart: OutgoingRequest['onPart'];
  readonly #chunks: Uint8Array[] = [];
  #resolve: (httpResponse: HttpResponse) => void = () => {};
  #reject: (failure: NoResponse) => void = () => {};
  /** Set just before the request is written to a connection. */
  #connection: { abort(reason: Error): void } | undefined;
  #abortError: Error | undefined;
  #status = 0;
  #headers: ResponseHeaders | undefined;

  constructor({ onHead, onPart }: OutgoingRequest) {
    this.#onHead = onHead;
    this.#onPart = onPart;
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  abort(): void {
    this.#abortError = abortError();
    this.onError(this.#abortError);
    this.#connection?.abort(this.#abortError);
  }

  onRequestStart(controller: { abort(reason: Error): void }): void {
    if (this.#abortError) controller.abort(this.#abortError);
    else this.#connection = controller;
  }

  onResponseStart(_controller: unknown, status: number, fields: HeaderFields): void {
    if (status < 200) return;
    if (status > 599)
      this.onError(
        new RangeError(`the response has the invalid HTTP status ${status}. Check the endpoint and any proxy`),
      );
    this.#status = status;
    this.#headers = new ResponseHeaders(fields);
    if (status !== 200 || fields['content-encoding'] !== undefined) this.#onPart = undefined;
    this.#onHead(Number(fields['content-length'] ?? 0));
  }

  onResponseData(_controller: unknown, part: Uint8Array): void {
    this.onData(part);
  }

  onResponseEnd(): void {
    const [status, headers, chunks] = [this.#status, this.#headers as ResponseHeaders, this.#chunks];
    const bytes = chunks.length === 1 ? (chunks[0] as Uint8Array) : Buffer.concat(chunks);
    const response = decoded({ status, headers, bytes });
    if (response instanceof Promise) response.then(this.#resolve, (error: unknown) => this.onError(error));
    else this.#resolve(response);
  }

  onResponseError(_controller: unknown, error: unknown): void {
    this.onError(error);
  }

  onConnect(abort: (reason: Error) => void): void {
    this.onRequestStart({ abort });
  }

  onHeaders(status: number, raw: readonly Buffer[]): boolean {
    const fields: Record<string, string> = Object.create(null);
    for (let at = 0; at < raw.length; at += 2) {
      const name = (raw[at] as Buffer).toString('latin1').toLowerCase();
      const value = (raw[at + 1] as Buffer).toString('latin1');
      fields[name] = name in fields ? `${fields[name]}, ${value}` : value;
    }
    this.onResponseStart(undefined, status, fields);
    return true;
  }

  onData(part: Uint8Array): boolean {
    if (this.#onPart) this.#onPart(part, this.#headers as ResponseHeaders);
    else this.#chunks.push(part);
    return true;
  }

  onComplete(): void {
    this.onResponseEnd();
  }

  onError(error: unknown): void {
    // `failureOf` describes the error. Its second argument says whether the request may have been sent.
    this.#reject(new NoResponse(failureOf(error, this.#connection !== undefined), error));
  }
}
