// The interfaces for sending one request to one endpoint. `network.ts` chooses the transport.

import type { HttpResponse } from '../http/messages.ts';
import type { Target } from '../http/proxy-safe-form.ts';
import type { FetchFailure } from './fetch-failures.ts';

export interface OutgoingRequest {
  readonly method: Target['method'];
  /** The URL-encoded path and query, appended to the endpoint's path. */
  readonly target: string;
  /** Header names are in lower case. The transport may add headers. */
  readonly headers: Record<string, string>;
  readonly body: string | Uint8Array | undefined;
  /** If set, the body of a 200 response is not buffered, but returned as `stream`. */
  readonly isStream: boolean;
  /** Asks for a connection that no other request has used. Only the client's own pool can grant that. */
  readonly wantsNewConnection?: boolean | undefined;
  /** Called when the response headers arrive, with the announced content length, or 0. */
  readonly onHead: (bytes: number) => void;
  /** If set, a transport may pass the body of a 200 response in parts as they arrive, instead of returning it. */
  readonly onPart?: ((part: Uint8Array, headers: HttpResponse['headers']) => void) | undefined;
}

export interface Exchange {
  /** Resolves for any status, with a decompressed body. Rejects with a `NoResponse`. */
  readonly response: Promise<HttpResponse>;
  /** Makes `response` reject. A request that has not been sent yet will not be sent. */
  abort(): void;
}

/** A transport never sends a request twice, and does not follow redirects. */
export interface Transport {
  send(request: OutgoingRequest): Exchange;
}

/** The transports of a client. */
export interface Network {
  /** @param endpoint a URL without a trailing slash */
  transportTo(endpoint: string): Transport;
  /** Whether requests currently bypass `fetch`. */
  readonly bypassesFetch: boolean;
  /** Whether a tracer observes the requests. */
  readonly isTraced?: boolean;
  /** Closes the connections that no other client uses. */
  close(): Promise<void>;
}

export class NoResponse extends Error {
  readonly failure: FetchFailure;
  /** The original error thrown by the runtime. */
  readonly originalError: unknown;

  constructor(failure: FetchFailure, thrown: unknown) {
    super(failure.reason);
    this.failure = failure;
    this.originalError = thrown;
  }
}

export function abortError(): Error {
  return new Error('The client aborted its HTTP request, because the call timed out or was cancelled.');
}

/** The idle timeout of connections. NAT gateways and load balancers drop idle connections, some after only a minute. */
export const IDLE_MS_MAX = 30_000;
