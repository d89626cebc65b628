// Classifies requests and their outcomes: whether a request is safe to repeat, and whether it may have been applied.

import { ERRORS, isErrorCode } from '../../../core/src/base/errors.ts';
import { MeridianRequestError, MeridianUnreachableError, problemOf } from '../api/errors.ts';
import { isFrameworkSignal } from '../runtime/runtimes.ts';
import type { HttpRequest, HttpResponse, RepeatedEffect } from './messages.ts';

/**
 * The outcome of a request that was sent to a node.
 * - `decided`: it was applied, or rejected for a reason that applies at every node.
 * - `not-applied`: this node did nothing. Another node may be able to apply it.
 * - `unknown`: it may have been applied, or may still be.
 */
export type Outcome = 'decided' | 'not-applied' | 'unknown';

/**
 * The effect of sending a request twice: `none` for a read, `same` for a write that is still applied only once, and
 * `again` for a write that would be applied twice. A request can state this itself, in `repeated`.
 */
export function repeatedEffectOf({ method, headers, repeated }: HttpRequest): RepeatedEffect {
  if (repeated) return repeated;
  if (method === 'GET') return 'none';
  // Strong namespaces apply a write once per idempotency key. Other namespaces reject requests with such
  // a key, so they never apply one twice either.
  return headers?.['idempotency-key'] === undefined ? 'again' : 'same';
}

/**
 * Whether this write can be retried at any node, because every node detects a duplicate by its write id, and returns
 * the original result. That takes two things:
 * - A write id. The request then has the function `identify`, which returns the header that carries the id.
 * - A *ticket*: a timestamped token from an earlier response of a strong namespace, by which nodes reject a retry that
 *   is too old to be recognized. A write with an id has `repeated: 'same'` only if it has a ticket.
 */
export function isRetryable({ identify, repeated }: HttpRequest): boolean {
  return identify !== undefined && repeated === 'same';
}

/** The outcome of a request that got a response. */
export function outcomeOfResponse(response: HttpResponse): Outcome {
  if (response.status < 500 && response.status !== 408) return 'decided';
  return outcomeOfCode(problemOf(response).code);
}

/** The outcome of a server-side failure, from its error code. */
export function outcomeOfCode(code: string): Outcome {
  // A code that Meridian does not define may come from a proxy, which may have forwarded the request before it failed.
  if (!isErrorCode(code)) return 'unknown';
  // The code's advice to clients: `retry` now, retry `later`, or `check` first whether the write was applied.
  const { retry } = ERRORS[code];
  if (retry === 'retry' || retry === 'later') return 'not-applied';
  return retry === 'check' ? 'unknown' : 'decided';
}

/** The outcome of a request that threw. A *framework signal* is what Next.js throws from `fetch` instead of sending. */
export function outcomeOfError(error: unknown): Outcome {
  const isUnsent = error instanceof MeridianUnreachableError ? !error.wasSent : isFrameworkSignal(error);
  return isUnsent ? 'not-applied' : 'unknown';
}

/** Whether a write whose call failed with this error may have been applied, or may still be. */
export function mayBeApplied(error: unknown): boolean {
  // The status matters because definite rejections, such as a failed condition (412), have the advice `check` too.
  if (error instanceof MeridianRequestError) return error.status >= 500 && error.retry === 'check';
  return outcomeOfError(error) === 'unknown';
}
