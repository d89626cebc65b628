// A proxy may repeat a batch whose first copy has used up the rate limit. A 429 would say that nothing was done, and
// invite the client to send the writes again. So such a duplicate gets the stored results instead.

import type { IncomingMessage } from 'node:http';
import { BoundedMap } from '@meridian/core/base/bounded-map';
import { hashOfKey } from '@meridian/core/base/key-map';

/** A node keeps the results of at most about this many writes. */
const BATCHES_MAX = 16_384;
/** Enough for a proxy's repeats and the client's lookups. More would be a way to make the node work without a limit. */
const FREE_DUPLICATES_MAX = 4;
/** Several times the length of the client's header. */
const ACCEPT_LENGTH_MAX = 512;
const BATCH_PATH = /^(?:\/result-of)?(?:\/namespaces\/[^/?]+)?\/kv\/batch(?:\?|$)/;

interface Admitted {
  /** A duplicate must have the same credentials, so that it cannot be used to guess others beyond the limit. */
  readonly credentialsHash: number;
  freeDuplicates: number;
}

/** The batches with writes that have passed the rate limits, by their `Accept` header, which has the write id. */
export class AdmittedBatches {
  readonly #batches = new BoundedMap<string, Admitted>(BATCHES_MAX);
  readonly #exempted = new WeakSet<IncomingMessage>();

  /** Call this only for a request with a write id. */
  add({ headers: { accept = '', authorization = '' } }: IncomingMessage): void {
    if (accept.length > ACCEPT_LENGTH_MAX || this.#batches.has(accept)) return;
    const admitted = { credentialsHash: hashOfKey(authorization, 0), freeDuplicates: FREE_DUPLICATES_MAX };
    // The copy keeps the key from retaining the text of all headers.
    this.#batches.set(Buffer.from(accept, 'latin1').toString('latin1'), admitted);
  }

  /** Whether a request that exceeds a rate limit may go on, as a duplicate. It must then apply nothing. */
  exempt(request: IncomingMessage): boolean {
    if (this.isExempt(request)) return true;
    const { accept = '', authorization = '' } = request.headers;
    const admitted = request.method === 'POST' ? this.#batches.get(accept) : undefined;
    if (!admitted?.freeDuplicates || admitted.credentialsHash !== hashOfKey(authorization, 0)) return false;
    if (!BATCH_PATH.test(request.url ?? '')) return false;
    admitted.freeDuplicates -= 1;
    this.#exempted.add(request);
    return true;
  }

  isExempt(request: IncomingMessage): boolean {
    return this.#exempted.has(request);
  }
}
