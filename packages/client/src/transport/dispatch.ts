// Sends requests through undici's low-level `dispatch` API.

import type { Dispatcher } from 'undici';
import type { HttpResponse } from '../http/messages.ts';
import { acceptedCodings, decoded } from './content-codings.ts';
import { failureOf } from './fetch-failures.ts';
import type { Connections } from './pool.ts';
import { abortError, type Exchange, NoResponse, type OutgoingRequest } from './transport.ts';

/** @param prefix the endpoint's path */
export function dispatch(connections: Connections, prefix: string, request: OutgoingRequest): Exchange {
  const { method, target, headers, body = null } = request;
  // A proxy that compresses a body holds back its parts.
  headers['accept-encoding'] = request.onPart || request.isStream ? 'identity' : acceptedCodings();
  // The same header that `fetch` sends. Some firewalls reject a request without it.
  headers['user-agent'] = 'node';
  const handler = new Handler(request);
  // `idempotent: false` tells undici that the request is unsafe to resend. Retries are up to the retry policy.
  connections.dispatch({ path: prefix + target, method, headers, body, idempotent: false }, handler);
  return handler;
}

/** Joins the values of a repeated header. @param raw names and values in turn */
export function headerFieldsOf(raw: readonly Buffer[]): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  for (let at = 0; at < raw.length; at += 2) {
    const name = (raw[at] as Buffer).toString('latin1').toLowerCase();
    const value = (raw[at + 1] as Buffer).toString('latin1');
    fields.set(name, fields.has(name) ? `${fields.get(name)}, ${value}` : value);
  }
  return fields;
}

class ResponseHeaders {
  readonly #fields: ReadonlyMap<string, string>;

  constructor(raw: readonly Buffer[]) {
    this.#fields = headerFieldsOf(raw);
  }

  get(name: string): string | null {
    return this.#fields.get(name) ?? null;
  }

  has(name: string): boolean {
    return this.#fields.has(name);
  }
}

class Handler implements Exchange, Dispatcher.DispatchHandlers {
  readonly response: Promise<HttpResponse>;
  readonly #isStream: boolean;
  readonly #onHead: OutgoingRequest['onHead'];
  #onPart: OutgoingRequest['onPart'];
  readonly #chunks: Uint8Array[] = [];
  #stream: ReadableStreamDefaultController<Uint8Array> | undefined;
  #resolve: (httpResponse: HttpResponse) => void = () => {};
  #reject: (failure: NoResponse) => void = () => {};
  /** Set just before the request is written to a connection. */
  #abortConnection: ((reason: Error) => void) | undefined;
  #abortError: Error | undefined;
  #status = 0;
  #headers: ResponseHeaders | undefined;

  constructor({ isStream, onHead, onPart }: OutgoingRequest) {
    this.#isStream = isStream;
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
    this.#abortConnection?.(this.#abortError);
  }

  onConnect(abort: (reason: Error) => void): void {
    if (this.#abortError) abort(this.#abortError);
    else this.#abortConnection = abort;
  }

  onHeaders(status: number, raw: readonly Buffer[], resume: () => void): boolean {
    if (status < 200) return true;
    if (status > 599)
      this.onError(
        new RangeError(`the response has the invalid HTTP status ${status}. Check the endpoint and any proxy`),
      );
    const headers = new ResponseHeaders(raw);
    this.#status = status;
    this.#headers = headers;
    if (status !== 200 || headers.has('content-encoding')) this.#onPart = undefined;
    this.#onHead(Number(headers.get('content-length') ?? 0));
    if (this.#isStream && status === 200) {
      const stream = new ReadableStream<Uint8Array>({
        start: (controller) => {
          this.#stream = controller;
        },
        pull: resume,
        cancel: () => this.abort(),
      });
      this.#resolve({ status, headers, bytes: new Uint8Array(), stream });
    }
    return true;
  }

  /** Returns `false` to pause the connection until the stream's reader pulls. */
  onData(part: Uint8Array): boolean {
    if (this.#stream) {
      // `resume` delivers an empty part if no data is waiting. Pausing for that would spin forever.
      if (part.length > 0) this.#stream.enqueue(part);
      return (this.#stream.desiredSize ?? 0) > 0;
    }
    if (this.#onPart) this.#onPart(part, this.#headers as ResponseHeaders);
    else this.#chunks.push(part);
    return true;
  }

  onComplete(): void {
    if (this.#stream) {
      this.#stream.close();
      return;
    }
    const [status, headers, chunks] = [this.#status, this.#headers as ResponseHeaders, this.#chunks];
    const bytes = chunks.length === 1 ? (chunks[0] as Uint8Array) : Buffer.concat(chunks);
    const response = decoded({ status, headers, bytes });
    if (response instanceof Promise) response.then(this.#resolve, (error: unknown) => this.onError(error));
    else this.#resolve(response);
  }

  onError(error: unknown): void {
    this.#stream?.error(error);
    this.#reject(new NoResponse(failureOf(error, this.#abortConnection !== undefined), error));
  }
}
