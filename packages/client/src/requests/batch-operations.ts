// Decides whether a request can join an automatic batch, which the client forms from concurrent calls, and converts
// the request to an operation of that batch.

import type { RequestOptions } from '../api/options.ts';
import { type Json, jsonJoined, jsonObject, jsonString } from '../arguments/json-text.ts';
import type { HttpRequest } from '../http/messages.ts';
import { SKIPS_QUEUE, type WithSkipsQueue } from '../http/slots.ts';
import { OPTIMISTIC_READ, type WithOptimisticRead } from './optimistic-reads.ts';
import { RESERVATION, type WithReservation } from './reservations.ts';

/** The client call that a request represents, if it is of a kind that can be batched. */
export interface Operation {
  readonly op: 'get' | 'put' | 'delete' | 'increment';
  readonly key: string;
}

/** A larger value gains little from a batch, and would delay the other calls. */
const BODY_LENGTH_MAX = 8 * 1024;
/** The headers that a batch operation can express too. Any other header or query parameter excludes a call from batching. */
const HEADERS: ReadonlySet<string> = new Set(['accept', 'content-type', 'meridian-context']);

export function fitsInBatch(
  { headers, query, body = '' }: HttpRequest,
  options: RequestOptions & WithReservation & WithOptimisticRead & WithSkipsQueue,
): boolean {
  if (typeof body !== 'string' || body.length > BODY_LENGTH_MAX) return false;
  // A batch cannot honor these per-call options.
  if (options.signal || options[RESERVATION] !== undefined || options[OPTIMISTIC_READ] || options[SKIPS_QUEUE])
    return false;
  for (const name in headers) if (headers[name] !== undefined && !HEADERS.has(name)) return false;
  for (const name in query) if (query[name] !== undefined) return false;
  return true;
}

/** The batch operation for a request. The body of an unbatched request has the same fields as its operation. */
export function toBatchOperationJson({ op, key }: Operation, { headers, body }: HttpRequest): Json {
  const context = headers?.['meridian-context'];
  const head = jsonObject({
    op: jsonString(op),
    key: jsonString(key),
    context: context === undefined ? undefined : jsonString(context),
  });
  return body === undefined ? head : jsonJoined(head, body as Json);
}
