// The API's error codes, each with its HTTP status and retry advice, and the error class that carries them.

/**
 * What a client should do after an error.
 * - `retry`: send the request again.
 * - `later`: retry after the delay in `Retry-After`.
 * - `fix`: change the request.
 * - `check`: first find out whether the write, or an earlier attempt, has taken effect.
 * - `never`: do not retry.
 */
export type RetryAdvice = 'retry' | 'later' | 'fix' | 'check' | 'never';

export interface ErrorKind {
  readonly status: number;
  readonly title: string;
  readonly retry: RetryAdvice;
}

const kind = (status: number, title: string, retry: RetryAdvice): ErrorKind => ({ status, title, retry });

/** All errors of the API. `docs/reference/errors.md` is tested against this table. */
export const ERRORS = {
  INVALID_REQUEST: kind(400, 'The request is malformed', 'fix'),
  INVALID_KEY: kind(400, 'The key is empty, too long, not UTF-8, or "." or ".."', 'fix'),
  INVALID_BODY: kind(400, 'The body is not valid for this call', 'fix'),
  INVALID_PARAMETER: kind(400, 'A query parameter or header is not valid', 'fix'),
  INVALID_CONTEXT: kind(400, 'The context was not issued by this cluster for this key', 'fix'),
  INVALID_SESSION: kind(400, 'The session token was not issued by this cluster', 'fix'),
  INVALID_CURSOR: kind(400, 'The cursor was not issued by this cluster for this listing or watch', 'fix'),
  INVALID_NAMESPACE: kind(400, 'The name or a setting of the namespace is not valid', 'fix'),
  UNAUTHENTICATED: kind(401, 'The request has no valid credentials', 'fix'),
  FORBIDDEN: kind(403, 'The client does not have permission to do this', 'fix'),
  KEY_NOT_FOUND: kind(404, 'The key has no value', 'fix'),
  NAMESPACE_NOT_FOUND: kind(404, 'There is no namespace with this name', 'fix'),
  LEDGER_ENTRY_NOT_FOUND: kind(404, 'The ledger does not have this value', 'fix'),
  TOKEN_NOT_FOUND: kind(404, 'There is no token with this id', 'fix'),
  ROLE_NOT_FOUND: kind(404, 'There is no role with this name', 'fix'),
  NO_SUCH_PATH: kind(404, 'There is nothing at this path', 'fix'),
  METHOD_NOT_ALLOWED: kind(405, 'This path does not support this method', 'fix'),
  NOT_ACCEPTABLE: kind(406, 'The value is not available in a media type that the client accepts', 'fix'),
  REQUEST_TIMEOUT: kind(408, 'The request did not arrive in time', 'retry'),
  KEY_EXISTS: kind(409, 'The key already has a value', 'fix'),
  CONDITION_NEEDS_STRONG_NAMESPACE: kind(409, 'Conditional writes need a strong namespace', 'fix'),
  NAMESPACE_CONFLICT: kind(409, 'The namespace cannot be changed in this way', 'fix'),
  OUTSIDE_RESIDENCY: kind(409, 'The residency of the namespace does not allow this', 'fix'),
  ACCESS_CONFLICT: kind(409, 'The tokens or roles cannot be changed in this way', 'fix'),
  LAYOUT_CONFLICT: kind(409, 'The layout cannot be changed in this way', 'fix'),
  WRONG_TYPE: kind(409, 'The value is of another kind than this change needs', 'fix'),
  UPGRADE_NOT_READY: kind(409, 'Not all nodes run the new version', 'later'),
  CHANGES_FORGOTTEN: kind(410, 'The changes since then are not listed any more', 'fix'),
  CONDITION_FAILED: kind(412, 'The condition of the request is not met', 'check'),
  VALUE_TOO_LARGE: kind(413, 'The body or the value is too large', 'fix'),
  UNSUPPORTED_MEDIA_TYPE: kind(415, 'This call does not support this type of body', 'fix'),
  EXPECTATION_FAILED: kind(417, 'The expectation of the request cannot be met', 'fix'),
  IDEMPOTENCY_KEY_REUSED: kind(422, 'The idempotency key was used for another request', 'check'),
  RATE_LIMITED: kind(429, 'Too many requests at once', 'later'),
  HEADERS_TOO_LARGE: kind(431, 'The headers are too large', 'fix'),
  INTERNAL: kind(500, 'The server failed; look for the request id in its log', 'check'),
  NOT_BUILT: kind(501, 'This is not built yet', 'never'),
  QUORUM_UNAVAILABLE: kind(503, 'Too few replicas can be reached; nothing was done', 'later'),
  REPLICA_UNAVAILABLE: kind(503, 'No replica that could serve the request can be reached', 'later'),
  SESSION_NOT_COVERED: kind(503, 'No reachable replica has all data that this session has seen', 'later'),
  TOO_STALE: kind(503, 'No reachable replica is known to be as fresh as the read asks', 'later'),
  SHUTTING_DOWN: kind(503, 'The node is stopping', 'retry'),
  STORE_UNAVAILABLE: kind(503, 'The store does not respond; nothing was done', 'later'),
  OUTCOME_UNKNOWN: kind(504, 'The write may have taken effect, as when the time ran out', 'check'),
  QUOTA_EXCEEDED: kind(507, 'The quota of the namespace has no room for this; nothing was written', 'fix'),
  STORE_FULL: kind(507, 'The disk is full; nothing was written', 'later'),
} as const satisfies Record<string, ErrorKind>;

export type ErrorCode = keyof typeof ERRORS;
export type Figures = Readonly<Record<string, string | number | boolean | readonly string[]>>;

/**
 * An error from the `ERRORS` table. Clients see `detail` and `figures` (the structured details), so
 * these must not contain secrets, paths or stack traces.
 */
export class MeridianError extends Error {
  override readonly name = 'MeridianError';
  readonly code: ErrorCode;
  readonly figures: Figures;

  constructor(code: ErrorCode, detail: string, figures: Figures = {}) {
    super(detail);
    this.code = code;
    this.figures = figures;
  }

  get status(): number {
    return ERRORS[this.code].status;
  }
}

export function isErrorCode(text: string): text is ErrorCode {
  return Object.hasOwn(ERRORS, text);
}

export function invalidBody(detail: string, figures?: Figures): MeridianError {
  return new MeridianError('INVALID_BODY', detail, figures);
}
