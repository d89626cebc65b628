import { ERRORS, type ErrorCode, MeridianError } from '@meridian/core/base/errors';
import { TransactionFailed } from '../../node/service/transactions.ts';

export const PROBLEM_TYPE = 'application/problem+json';

/** How long a client should wait if the table's advice is `later`, and the error has no figure `retryAfterSeconds`. */
export const RETRY_AFTER_SECONDS = 1;

/** Fields of every problem. Figures must not replace them. */
const RESERVED = new Set(['type', 'title', 'status', 'code', 'detail', 'requestId']);

/** The permanent name of a kind of error. docs/reference/errors.md explains each. */
export function problemTypeOf(code: ErrorCode): string {
  return `urn:meridian:error:${code}`;
}

/** The body of an error answer (RFC 9457) as JSON text. It shows the detail and the figures of the error, and nothing else. */
export function renderProblem(error: MeridianError, requestId: string): string {
  const kind = ERRORS[error.code];
  const problem: Record<string, unknown> = {
    type: problemTypeOf(error.code),
    title: kind.title,
    status: kind.status,
    code: error.code,
    detail: error.message,
  };
  for (const [name, value] of Object.entries(error.figures)) if (!RESERVED.has(name)) problem[name] = value;
  if (error instanceof TransactionFailed) problem.failed = error.failed;
  problem.requestId = requestId;
  return JSON.stringify(problem);
}

/** The error that clients see. Anything but a `MeridianError` becomes `INTERNAL`, and its message stays secret. */
export function publicError(thrown: unknown): MeridianError {
  if (thrown instanceof MeridianError) return thrown;
  return new MeridianError('INTERNAL', 'The node failed unexpectedly. Look for this request id in its log.');
}
