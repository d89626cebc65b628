// Translates HTTP into the two inputs of the retry policy (`retry-policy.ts`): a request's `CallKind`, which says
// whether it is safe to retry, and an `Ending`, which says how one attempt to send it turned out.
//
// Most writes carry a *write id*, by which the receiving node detects a duplicate. Responses from a strong namespace
// also carry a *ticket*, a timestamp that the client adds to later write ids. The result of a write with a ticket is
// kept with the key, so that every replica detects a duplicate (docs/internals/retries.md).

import { CLOSED, DRAINING_HEADER } from '../../../core/src/base/draining.ts';
import { isErrorCode } from '../../../core/src/base/errors.ts';
import { MeridianUnreachableError, problemOf } from '../api/errors.ts';
import type { HttpRequest, HttpResponse } from './messages.ts';
import { outcomeOfCode, outcomeOfError, repeatedEffectOf } from './outcomes.ts';
import type { Attempt, CallKind, Ending } from './retry-policy.ts';

/**
 * - `read`: changes nothing.
 * - `retryable`: has a write id with a ticket, so it may be retried on any node.
 * - `identified`: has a write id without a ticket. Only the node that received it knows its result, so if the response
 *   is lost, the client sends that node a *lookup*: an attempt that only asks for the result.
 * - `keyed`: has an idempotency key.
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
  // `keyed` differs from `repeatable` by one extra retry on the same node. A caller that sets `onDoubt`, the callback
  // for an unknown outcome, retries on its own instead.
  return request.headers?.['idempotency-key'] === undefined || request.onDoubt ? 'repeatable' : 'keyed';
}

/**
 * Classifies an attempt that got a response. It is `done` if no other attempt can change the result: it succeeded, or
 * it was rejected and the rejection is stored. `isRetry` means that an earlier attempt may have been applied, or may
 * still be.
 */
export function classifyResponse(
  response: HttpResponse,
  { isLookup, isRetry }: Partial<Attempt> = {},
  kind?: CallKind,
): Ending {
  const { status, headers } = response;
  if (isLookup) {
    // `meridian-replayed` marks a stored result. A gateway may have removed that header, so any success from a node
    // (`meridian-region`) is final too: a lookup succeeds only if the node has the result.
    if (headers.has('meridian-replayed') || (status < 300 && headers.has('meridian-region'))) return 'done';
  } else if (status < 400) return 'done';
  // An error with a ticket is a strong key's rejection of the write, such as a failed condition. The key stores its
  // rejection of a retry, so an earlier attempt that arrives late is rejected too.
  const hasTicket = kind !== 'read' && headers.has('meridian-ticket');
  if (isRetry && hasTicket) return 'done';
  // The key does not store its rejection of a first attempt. If that attempt was slow, the client may have sent a retry
  // meanwhile, which can still succeed. `postponed` makes the retry policy wait for such a retry.
  if (status < 500 && hasTicket) return 'postponed';
  return classifyErrorStatus(status, status < 500 && status !== 408 ? undefined : problemOf(response).code);
}

/**
 * Classifies an error by its status and Meridian's error code:
 * - `rejected`: every node would reject the request.
 * - `postponed`: rejected for now, but a retry may succeed.
 * - `declined`: this node did nothing, and another may serve the request.
 * - `unknown`: the node does not know whether the request was applied.
 * - `gateway`: the error is not Meridian's, so it comes from a proxy, which may have forwarded the request.
 */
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
  // Node.js reports a reset if the server closes the connection during the TLS handshake. For a read, `broken` allows a
  // retry on the same node. A write stays `unsent`, because `broken` would mean that it may have been applied.
  const isReset = (error.cause as { readonly code?: unknown } | undefined)?.code === 'ECONNRESET';
  return kind === 'read' && isReset ? 'broken' : 'unsent';
}

/**
 * Whether a 429 means that the node is overloaded, rather than that the client hit its rate limit. This matters for a
 * batch: a rate limit may still admit its calls one by one, whereas an overloaded node would only get more requests.
 */
export function isOverload(response: HttpResponse): boolean {
  return response.status === 429 && problemOf(response).figures.limit === 'nodeLoad';
}

/** Whether a 429 comes from a node, rather than from a gateway. */
export function isRateLimitOfNode(response: HttpResponse): boolean {
  return response.status === 429 && problemOf(response).code === 'RATE_LIMITED';
}

const DRAINING = DRAINING_HEADER.toLowerCase();

/** Whether the node that sent the response is about to stop, or to leave the cluster. */
export function isDraining({ headers }: HttpResponse): boolean {
  return headers.has(DRAINING);
}

/** Whether the request crossed a stopping node's notice that it closes the connection, and so was not executed. */
export function isClosingNotice({ status, headers }: HttpResponse): boolean {
  return status === 408 && headers.get(DRAINING) === CLOSED;
}
