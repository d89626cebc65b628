// How one request travels to one endpoint. docs/internals/client.md says which transport is used when.

import type { HttpAnswer } from '../../connection.ts';
import type { FetchFailure } from '../../fetch-failures.ts';
import type { Target } from '../../proxy-safe-form.ts';

export interface Outgoing {
  readonly method: Target['method'];
  /** The path and the query, encoded. They follow the path of the endpoint. */
  readonly target: string;
  /** With names in lower case. The transport may add to them. */
  readonly headers: Record<string, string>;
  readonly body: string | Uint8Array | undefined;
  /** The body of a response with the status 200 is not read, but returned as `stream`. */
  readonly isStream: boolean;
  /** Called when the response begins, with the length that it announces, or 0. */
  readonly onHead: (bytes: number) => void;
}

export interface Exchange {
  /** Has any status, and a decompressed body. Rejects with a `NoResponse`. */
  readonly response: Promise<HttpAnswer>;
  /** Makes `response` reject. A request that has not been sent yet never is. */
  abort(): void;
}

/** It never sends a request twice, and follows no redirect. */
export interface Transport {
  send(request: Outgoing): Exchange;
}

/** The transports of a client. */
export interface Network {
  /** @param endpoint a URL without a trailing slash */
  transportTo(endpoint: string): Transport;
  /** Whether requests bypass `fetch` at the moment. */
  readonly isDirect: boolean;
  /** Closes the connections that no other client uses. */
  close(): Promise<void>;
}

export class NoResponse extends Error {
  readonly failure: FetchFailure;
  /** What the runtime has thrown. */
  readonly thrown: unknown;

  constructor(failure: FetchFailure, thrown: unknown) {
    super(failure.reason);
    this.failure = failure;
    this.thrown = thrown;
  }
}

/** NAT gateways and load balancers forget idle connections, the first of them after a minute. */
export const IDLE_MS_MAX = 30_000;
