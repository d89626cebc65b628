// Optimistic reads, whose released name is *guess*. `update` uses them to save a round trip between regions.

import { MeridianRequestError } from '../api/errors.ts';
import type { AnswerHead } from '../api/types.ts';
import type { HttpResponse } from '../http/messages.ts';
import { isOfEventualNamespace } from '../http/responses.ts';

/**
 * The option that makes a read *optimistic*: it returns the value at the nearest replica of a strong
 * key, which may be stale. Sent as the header `Meridian-Guess`. The caller then writes on the condition that the key
 * still has that value. If the write is applied, the read was current. After any other outcome, it must read again.
 */
export const OPTIMISTIC_READ: unique symbol = Symbol('guess');

export interface WithOptimisticRead {
  readonly [OPTIMISTIC_READ]?: boolean | undefined;
}

/**
 * Whether the response to an optimistic read may be stale. A node sends `Meridian-Guess: 0` if it is not. A response
 * without that header counts as possibly stale, because a proxy may have removed it. Always `false` in an eventual
 * namespace. `head` is the response's header metadata.
 */
export function mayBeOptimistic({ headers }: HttpResponse, head: AnswerHead): boolean {
  return headers.get('meridian-guess') !== '0' && !isOfEventualNamespace(head);
}

/**
 * Whether a write definitely had no effect, for a reason that may depend on its content, such as its size, a quota or a
 * missing permission. After a stale optimistic read, the current value might have led to a different write.
 */
export function isRefusalOfContent(error: unknown): boolean {
  if (!(error instanceof MeridianRequestError) || error.code === 'INVALID_SESSION') return false;
  return error.status === 507 || (error.status >= 400 && error.status < 500 && ![408, 429].includes(error.status));
}
