// Retries requests that were rejected with `429`, honoring `Retry-After`.

import { isOverload, isRateLimitOfNode } from '../http/endings.ts';
import type { HttpRequest, HttpResponse, Sender } from '../http/messages.ts';
import { pauseAfterRateLimitMs } from '../http/retry-policy.ts';
import { pause } from '../runtime/timers.ts';

/** The wait if the response does not specify one. */
const DEFAULT_WAIT_MS = 1_000;

/**
 * Wraps a sender to retry requests that a node rejected with `429`, which is safe because the node did nothing. Waits
 * as long as the response specifies, and gives up if that would exceed the request's timeout.
 */
export function withRateLimitRetries(sender: Sender, defaultTimeoutMs: number): Sender {
  return {
    get endpoint() {
      return sender.endpoint;
    },
    send: async (request) => {
      const deadlineMs = performance.now() + (request.timeoutMs ?? defaultTimeoutMs);
      let response = await sender.send(request);
      while (response.status === 429 && (request.routedLike === undefined || staysWhole(request, response))) {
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

/**
 * Whether an automatic batch is resent as it is, rather than call by call. A rate limit admits a batch only as a whole,
 * but a node may have rejected only a proxy's duplicate of writes, whose results it stores by the batch's id.
 */
function staysWhole({ repeated }: HttpRequest, response: HttpResponse): boolean {
  return isOverload(response) || (repeated !== 'none' && isRateLimitOfNode(response));
}

/** `Retry-After` is a number of seconds, or a date (RFC 9110, 10.2.3). */
function parseRetryAfterMs({ headers }: HttpResponse): number {
  const text = headers.get('retry-after') ?? '';
  const waitMs = /^\d+$/.test(text) ? Number(text) * 1_000 : Date.parse(text) - Date.now();
  return Number.isNaN(waitMs) ? DEFAULT_WAIT_MS : Math.max(0, waitMs);
}
