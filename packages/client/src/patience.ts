// Retries requests that were rejected with `429`, honoring `Retry-After`.

import type { HttpAnswer, Sender } from './connection.ts';
import { isOverload } from './internal/endings.ts';
import { pauseAfterRateLimitMs } from './internal/retry-policy.ts';

/** The wait if the response does not specify one. */
const DEFAULT_WAIT_MS = 1_000;

/**
 * Wraps a sender to retry requests that a node rejected with `429`, which is safe because the node did nothing. Waits
 * as long as the response specifies, and gives up if that would exceed the request's timeout.
 */
export function withPatience(sender: Sender, defaultTimeoutMs: number): Sender {
  return {
    get endpoint() {
      return sender.endpoint;
    },
    send: async (request) => {
      const deadlineMs = performance.now() + (request.timeoutMs ?? defaultTimeoutMs);
      let response = await sender.send(request);
      // A 429 means that the node is overloaded, or that the client has exceeded a rate limit. Both are retried, with
      // one exception: a rate-limited batch that the client formed from concurrent calls (marked by `routedLike`).
      // A rate limit admits a batch only as a whole, so its 429 is returned, and its calls are retried individually.
      while (response.status === 429 && (request.routedLike === undefined || isOverload(response))) {
        // `Retry-After` plus random jitter, or `undefined` if too little of the timeout would be left afterwards.
        const waitMs = pauseAfterRateLimitMs(
          parseRetryAfterMs(response),
          deadlineMs - performance.now(),
          Math.random(),
        );
        if (waitMs === undefined) break;
        await pause(waitMs, request.signal);
        response = await sender.send({ ...request, timeoutMs: deadlineMs - performance.now() });
      }
      return response;
    },
  };
}

/** `Retry-After` is a number of seconds, or a date (RFC 9110, 10.2.3). */
function parseRetryAfterMs({ headers }: HttpAnswer): number {
  const text = headers.get('retry-after') ?? '';
  const waitMs = /^\d+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - Date.now();
  return Number.isNaN(waitMs) ? DEFAULT_WAIT_MS : Math.max(0, waitMs);
}

/** @throws the reason of `signal` if it aborts */
export async function pause(ms: number, signal: AbortSignal | undefined): Promise<void> {
  signal?.throwIfAborted();
  await new Promise<void>((resolve, reject) => {
    const timer = setTimeout(done, ms);
    function done(): void {
      clearTimeout(timer);
      signal?.removeEventListener('abort', done);
      if (signal?.aborted) reject(signal.reason as Error);
      else resolve();
    }
    signal?.addEventListener('abort', done);
  });
}
