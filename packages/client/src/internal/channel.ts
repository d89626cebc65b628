// Assembles, from a client's options, the layers through which its requests are sent.

import type { Sender } from '../connection.ts';
import { Endpoints, senderTo } from '../endpoints.ts';
import { withDoubtsNamed } from '../lost-answers.ts';
import type { ClientOptions, ClusterOptions } from '../options.ts';
import { withPatience } from '../patience.ts';
import { withToken } from '../token.ts';
import { Batcher } from './batching/batcher.ts';
import { networkFor } from './transport/network.ts';
import type { Network } from './transport/transport.ts';
import { WriteIds } from './write-ids.ts';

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
    this.network = networkFor(otherOptions);
    this.#endpoints = senderTo(
      endpoint === undefined ? endpoints : [endpoint, ...endpoints],
      this.timeoutMs,
      this.network,
      checkedMaxInFlight(maxInFlight),
      otherOptions.retryUnsent,
    );
    // A request passes through these layers, in order:
    // 1. `WriteIds` gives a write an id, by which nodes detect duplicates.
    // 2. `withPatience` retries after a 429.
    // 3. `withToken` adds the access token.
    // 4. `withDoubtsNamed` marks a failed write that may nevertheless have been applied.
    // 5. `#endpoints` chooses the node.
    const retryingSender = withPatience(
      withToken(withDoubtsNamed(this.#endpoints), otherOptions.token),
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
