// Translates requests, responses and errors into the terms of the retry policy: a request's `CallKind` says what makes
// it safe to retry, and an attempt's `Ending` is its outcome. A *lookup* only asks a node for the result of an earlier
// write. A *ticket* is a header by which a strong namespace shows that it detects duplicates of a write by its id.

import { isErrorCode } from '../../../core/src/base/errors.ts';
import type { HttpAnswer, HttpRequest } from '../connection.ts';
import { MeridianUnreachableError, problemOf } from '../errors.ts';
import { outcomeOfCode, outcomeOfError, repeatedEffectOf } from '../retries.ts';
import type { Attempt, CallKind, Ending } from './retry-policy.ts';

/**
 * `repeated` is the effect of sending the request twice: `none` for a read, `same` if it is applied once, `again` if
 * twice. An idempotent request is `keyed` if the client retries it under an idempotency key, and otherwise
 * `repeatable`. A `plain` request is not safe to retry.
 */
export function kindOf(request: HttpRequest): CallKind {
  const repeated = repeatedEffectOf(request);
  if (repeated === 'none') return 'read';
  // A write with an id is `retryable` on any node if it also has a ticket, and otherwise merely `identified`.
  if (request.identify) return repeated === 'same' ? 'retryable' : 'identified';
  if (repeated === 'again') return 'plain';
  // A caller with `onDoubt` does its own retries.
  return request.headers?.['idempotency-key'] === undefined || request.onDoubt ? 'repeatable' : 'keyed';
}

/**
 * - `done`: the result is final.
 * - `rejected`: every node would reject the request.
 * - `postponed`: it was rejected, but a retry can still get a final result.
 * - `declined`: this node did nothing, and another may serve it.
 * - `gateway`: a proxy reported an error, possibly after forwarding the request.
 * - `unknown`: the node does not know whether it was applied.
 */
export function endingOfResponse(response: HttpAnswer, { isLookup, isRetry }: Partial<Attempt> = {}): Ending {
  const { status, headers } = response;
  if (isLookup) {
    // `meridian-replayed` marks a stored result. A gateway may have removed that header, so any success from a node
    // counts too: a lookup succeeds only if the node has the result.
    if (headers.has('meridian-replayed') || (status < 300 && headers.has('meridian-region'))) return 'done';
  } else if (status < 400) return 'done';
  // A ticket in the response means that the result of this retry is stored with the key.
  const hasTicket = headers.has('meridian-ticket');
  if (isRetry && hasTicket) return 'done';
  // The rejection of a first attempt is not stored, so it is not final while a duplicate may still be applied.
  if (status < 500 && hasTicket) return 'postponed';
  return endingOfStatus(status, status < 500 && status !== 408 ? undefined : problemOf(response).code);
}

/** Classifies an error status. */
export function endingOfStatus(status: number, code = ''): Ending {
  if (status < 500 && status !== 408) return status === 429 ? 'postponed' : 'rejected';
  return isErrorCode(code) ? ENDINGS[outcomeOfCode(code)] : 'gateway';
}

const ENDINGS = { decided: 'rejected', 'not-applied': 'declined', unknown: 'unknown' } as const;

/** Classifies an attempt without a response: never sent (`unsent`), connection `broken`, or otherwise `unknown`. */
export function endingOfError(error: unknown, kind: CallKind): Ending {
  if (!(error instanceof MeridianUnreachableError)) return outcomeOfError(error) === 'unknown' ? 'unknown' : 'unsent';
  if (error.wasSent) return error.isTimeout ? 'unknown' : 'broken';
  // Node reports a reset if the server closes the connection during the TLS handshake.
  const isReset = (error.cause as { readonly code?: unknown } | undefined)?.code === 'ECONNRESET';
  return kind === 'read' && isReset ? 'broken' : 'unsent';
}

/** Whether the node is overloaded. Unlike a rate limit, overload is no reason to split a batch. */
export function isOverload(response: HttpAnswer): boolean {
  return response.status === 429 && problemOf(response).figures.limit === 'nodeLoad';
}
