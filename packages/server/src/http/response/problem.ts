// Renders errors as problem details (RFC 9457).

import { ERRORS, type ErrorCode, MeridianError } from '@meridian/core/base/errors';
import { TransactionFailed } from '../../node/service/transactions.ts';

export const PROBLEM_CONTENT_TYPE = 'application/problem+json';

/**
 * How long a client should wait if the error's retry advice in `ERRORS` is `later`, and its details have no
 * `retryAfterSeconds`.
 */
export const RETRY_AFTER_SECONDS = 1;

/** The fields of every problem response. An error's details must not overwrite them. */
const RESERVED_FIELDS = new Set(['type', 'title', 'status', 'code', 'detail', 'requestId']);

/** The stable identifier of an error type. docs/reference/errors.md explains each type. */
export function problemTypeUri(code: ErrorCode): string {
  return `urn:meridian:error:${code}`;
}

/** The body of an error response (RFC 9457) as JSON text. It exposes only the message and details (`figures`). */
export function renderProblem(error: MeridianError, requestId: string): string {
  const kind = ERRORS[error.code];
  const problem: Record<string, unknown> = {
    type: problemTypeUri(error.code),
    title: kind.title,
    status: kind.status,
    code: error.code,
    detail: error.message,
  };
  for (const [name, value] of Object.entries(error.figures)) if (!RESERVED_FIELDS.has(name)) problem[name] = value;
  // `failed` identifies the operation that caused the transaction to be rejected.
  if (error instanceof TransactionFailed) problem.failed = error.failed;
  problem.requestId = requestId;
  return JSON.stringify(problem);
}

/**
 * The error that clients see. Anything other than a `MeridianError` becomes `INTERNAL`, and its message is not exposed.
 */
export function publicError(thrown: unknown): MeridianError {
  if (thrown instanceof MeridianError) return thrown;
  return new MeridianError('INTERNAL', 'The node failed unexpectedly. Look for this request id in its log.');
}
