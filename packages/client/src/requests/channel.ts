// Assembles, from a client's options, the layers through which its requests are sent.

import type { ClientOptions, ClusterOptions } from '../api/options.ts';
import type { Sender } from '../http/messages.ts';
import { withToken } from '../http/token.ts';
import { Endpoints, senderTo } from '../sending/endpoints.ts';
import { withRateLimitRetries } from '../sending/rate-limit-retries.ts';
import { withUnknownOutcomeErrors } from '../sending/unknown-outcomes.ts';
import { WriteIds } from '../sending/write-ids.ts';
import { networkFor } from '../transport/network.ts';
import type { Network } from '../transport/transport.ts';
import { Batcher } from './batcher.ts';

const TIMEOUT_MS_DEFAULT = 10_000;

/** A client's session-independent path to its nodes: network, retries and batching. Shared by the clients that `withSession` returns. */
export class Channel {
  readonly sender: Sender;
  readonly timeoutMs: number;
  readonly network: Network;
  /** `undefined` if the options disable batching. */
  readonly batcher: Batcher | undefined;
  readonly #endpoints: Sender;
  readonly #batchesAlways: boolean;

  /** @throws TypeError for an invalid option */
  constructor(options: ClientOptions | ClusterOptions) {
    const {
      endpoint,
      endpoints = [],
      timeoutMs,
      maxInFlight,
      autoBatch,
      ...otherOptions
    }: Partial<ClusterOptions> = options;
    this.timeoutMs = timeoutMs ?? TIMEOUT_MS_DEFAULT;
    this.network = networkFor(otherOptions, autoBatch !== false && maxInFlight !== 1);
    this.#endpoints = senderTo(
      endpoint === undefined ? endpoints : [endpoint, ...endpoints],
      this.timeoutMs,
      this.network,
      checkedMaxInFlight(maxInFlight),
      otherOptions.retryUnsent,
    );
    const retryingSender = withRateLimitRetries(
      withToken(withUnknownOutcomeErrors(this.#endpoints), otherOptions.token),
      this.timeoutMs,
    );
    this.sender = new WriteIds(retryingSender, this.timeoutMs);
    // Receipts (per-request diagnostics in a response header) and a custom `parse` need a separate response per call.
    const isBatchingOff =
      autoBatch === false || maxInFlight === 1 || Boolean(otherOptions.receipt) || otherOptions.parse !== undefined;
    this.batcher = isBatchingOff ? undefined : new Batcher(this.#endpoints.endpoint);
    this.#batchesAlways = autoBatch === true;
  }

  /**
   * Whether calls are batched. By default, not over `fetch`: code that replaces `fetch` expects one
   * request per call, and edge runtimes drop the pending work of a finished request.
   */
  get isBatchingEnabled(): boolean {
    return this.#batchesAlways || this.network.bypassesFetch;
  }

  /** The endpoint that gets this key's requests because it has a replica. `undefined` if they go to the fastest one. */
  findReplicaEndpoint(keyPath: string): string | undefined {
    return this.#endpoints instanceof Endpoints ? this.#endpoints.holderOf(keyPath) : undefined;
  }
}

/** @throws TypeError */
function checkedMaxInFlight(maxInFlight: number | undefined): number | undefined {
  if (maxInFlight === undefined || maxInFlight === Number.POSITIVE_INFINITY) return maxInFlight;
  if (Number.isInteger(maxInFlight) && maxInFlight >= 1) return maxInFlight;
  throw new TypeError('The option `maxInFlight` must be a whole number, 1 or more.');
}
