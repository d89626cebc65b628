// Sends requests directly through undici's low-level `dispatch` API, bypassing `fetch`.

import type { HttpResponse } from '../http/messages.ts';
import { failureOf } from './fetch-failures.ts';
import { shouldRequestZstd } from './fetch-transport.ts';
import { type Exchange, NoResponse, type OutgoingRequest } from './transport.ts';
import type { Dispatcher } from './undici.ts';

type HeaderFields = Record<string, string | readonly string[] | undefined>;

const DECODERS = { zstd: 'zstdDecompress', gzip: 'gunzip', br: 'brotliDecompress', deflate: 'inflate' } as const;
/** A larger body is decompressed off the main thread. */
const SYNC_BYTES_MAX = 64 * 1024;

let acceptEncoding: string | undefined;

/**
 * Sends a non-streaming request through undici's `dispatch`. `prefix` is the endpoint's path. The returned `Exchange`
 * has the pending response, and can abort the request.
 */
export function dispatch(dispatcher: Dispatcher, origin: string, prefix: string, request: OutgoingRequest): Exchange {
  const { method, target, headers, body = null } = request;
  acceptEncoding ??= shouldRequestZstd() ? 'zstd, gzip' : 'gzip';
  headers['accept-encoding'] = acceptEncoding;
  // The same header that `fetch` sends. Some firewalls reject a request without it.
  headers['user-agent'] = 'node';
  const handler = new Handler(request.onHead);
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
  readonly #chunks: Uint8Array[] = [];
  #resolve: (httpResponse: HttpResponse) => void = () => {};
  #reject: (failure: NoResponse) => void = () => {};
  /** Set just before the request is written to a connection. */
  #connection: { abort(reason: Error): void } | undefined;
  #abortError: Error | undefined;
  #status = 0;
  #headers: ResponseHeaders | undefined;

  constructor(onHead: OutgoingRequest['onHead']) {
    this.#onHead = onHead;
    this.response = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  abort(): void {
    this.#abortError = new Error('The client aborted its HTTP request, because the call timed out or was cancelled.');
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
    this.#onHead(Number(fields['content-length'] ?? 0));
  }

  onResponseData(_controller: unknown, part: Uint8Array): void {
    this.#chunks.push(part);
  }

  onResponseEnd(): void {
    const [status, headers, chunks] = [this.#status, this.#headers as ResponseHeaders, this.#chunks];
    const bytes = chunks.length === 1 ? (chunks[0] as Uint8Array) : Buffer.concat(chunks);
    const coding = bytes.length > 0 ? headers.get('content-encoding')?.toLowerCase() : undefined;
    if (coding === undefined || !Object.hasOwn(DECODERS, coding)) this.#resolve({ status, headers, bytes });
    else
      decompress(bytes, DECODERS[coding as keyof typeof DECODERS]).then(
        (decompressedBytes) => this.#resolve({ status, headers, bytes: decompressedBytes }),
        (error: unknown) => this.onError(error),
      );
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
    this.#chunks.push(part);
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

async function decompress(bytes: Uint8Array, decoder: (typeof DECODERS)[keyof typeof DECODERS]): Promise<Uint8Array> {
  const zlib = process.getBuiltinModule('node:zlib');
  if (bytes.length <= SYNC_BYTES_MAX) return zlib[`${decoder}Sync`](bytes);
  const decode = zlib[decoder] as (
    input: Uint8Array,
    done: (error: Error | null, decompressedBytes: Buffer) => void,
  ) => void;
  return new Promise((resolve, reject) =>
    decode(bytes, (error, decompressedBytes) => (error ? reject(error) : resolve(decompressedBytes))),
  );
}
