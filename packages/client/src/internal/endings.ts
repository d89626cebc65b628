// Classifies the client's requests, responses and errors for its retry policy. A request's `CallKind` says what makes
// it safe to retry. An `Ending` is the outcome of one attempt to send it.
// A *lookup* is an attempt that only asks a node for the result of an earlier write.
// A *ticket* is a token that strong namespaces send in the header `meridian-ticket`. If the id of a later write
// includes a ticket, every replica can detect duplicates of that write.

import { isErrorCode } from '../../../core/src/base/errors.ts';
import type { HttpAnswer, HttpRequest } from '../connection.ts';
import { MeridianUnreachableError, problemOf } from '../errors.ts';
import { outcomeOfCode, outcomeOfError, repeatedEffectOf } from '../retries.ts';
import type { Attempt, CallKind, Ending } from './retry-policy.ts';

/**
 * - `read`: changes nothing.
 * - `retryable`: a write with an id and a ticket, which may be retried on any node.
 * - `identified`: a write with an id but no ticket. Only the node that received it knows its result.
 * - `keyed`: a write that the client retries under an idempotency key.
 * - `repeatable`: any other idempotent change.
 * - `plain`: not safe to retry.
 */
export function classifyRequest(request: HttpRequest): CallKind {
  // The effect of sending the request twice: `none`, the `same` as sending it once, or it is applied `again`.
  const repeated = repeatedEffectOf(request);
  if (repeated === 'none') return 'read';
  // `identify` is set on a write with an id. Its effect is `same` only if the id includes a ticket.
  if (request.identify) return repeated === 'same' ? 'retryable' : 'identified';
  if (repeated === 'again') return 'plain';
  // A caller that sets `onDoubt` handles unknown outcomes, and does its own retries.
  return request.headers?.['idempotency-key'] === undefined || request.onDoubt ? 'repeatable' : 'keyed';
}

/**
 * - `done`: the result is final.
 * - `rejected`: every node would reject the request.
 * - `postponed`: the request was rejected, as by a rate limit, but a retry can still get a final result.
 * - `declined`: this node did nothing, and another may serve it.
 * - `gateway`: a proxy reported an error, possibly after forwarding the request.
 * - `unknown`: the node does not know whether the request was applied.
 *
 * `isRetry` is set if an earlier attempt of the same write may have been applied, or may still be.
 */
export function classifyResponse(response: HttpAnswer, { isLookup, isRetry }: Partial<Attempt> = {}): Ending {
  const { status, headers } = response;
  if (isLookup) {
    // `meridian-replayed` marks a stored result. A gateway may have removed that header, so any success from a node
    // (`meridian-region`) is final too: a lookup succeeds only if the node has the result.
    if (headers.has('meridian-replayed') || (status < 300 && headers.has('meridian-region'))) return 'done';
  } else if (status < 400) return 'done';
  // An error with a ticket comes from a strong namespace. There, the key's register stores the result of a retry, even
  // a rejection, so no duplicate can change the result.
  const hasTicket = headers.has('meridian-ticket');
  if (isRetry && hasTicket) return 'done';
  // The rejection of a first attempt is not stored, so it is not final while a duplicate may still be applied.
  if (status < 500 && hasTicket) return 'postponed';
  return classifyErrorStatus(status, status < 500 && status !== 408 ? undefined : problemOf(response).code);
}

/** Classifies an error status. */
export function classifyErrorStatus(status: number, code = ''): Ending {
  if (status < 500 && status !== 408) return status === 429 ? 'postponed' : 'rejected';
  return isErrorCode(code) ? ENDING_BY_OUTCOME[outcomeOfCode(code)] : 'gateway';
}

/** Maps what an error code says about a request to an ending. `decided`: every node would respond the same way. */
const ENDING_BY_OUTCOME = { decided: 'rejected', 'not-applied': 'declined', unknown: 'unknown' } as const;

/** Classifies an attempt without a response: never sent (`unsent`), connection `broken`, or otherwise `unknown`. */
export function classifySendError(error: unknown, kind: CallKind): Ending {
  if (!(error instanceof MeridianUnreachableError)) return outcomeOfError(error) === 'unknown' ? 'unknown' : 'unsent';
  if (error.wasSent) return error.isTimeout ? 'unknown' : 'broken';
  // Node reports a reset if the server closes the connection during the TLS handshake.
  const isReset = (error.cause as { readonly code?: unknown } | undefined)?.code === 'ECONNRESET';
  return kind === 'read' && isReset ? 'broken' : 'unsent';
}

/**
 * Whether a 429 means that the node is overloaded, rather than that the client hit its rate limit. The calls of a
 * rate-limited batch are resent individually. After overload they are not.
 */
export function isOverload(response: HttpAnswer): boolean {
  return response.status === 429 && problemOf(response).figures.limit === 'nodeLoad';
}
