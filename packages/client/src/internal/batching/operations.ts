// Decides whether a request can join an automatic batch, which the client forms from concurrent calls, and converts
// the request to an operation of that batch.

import type { HttpRequest } from '../../connection.ts';
import { GUESS, type WithGuess } from '../../guess.ts';
import { type Json, jsonJoined, jsonObject, jsonString } from '../../json-text.ts';
import type { RequestOptions } from '../../options.ts';
import { SKIPS_QUEUE, type WithSkipsQueue } from '../../slots.ts';
import { TURN, type WithTurn } from '../../turn.ts';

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
  options: RequestOptions & WithTurn & WithGuess & WithSkipsQueue,
): boolean {
  if (typeof body !== 'string' || body.length > BODY_LENGTH_MAX) return false;
  // A batch cannot honor per-call options: an abort signal, a reservation on a hot key (`TURN`), an optimistic read
  // (`GUESS`), or bypassing the client's request queue (`SKIPS_QUEUE`).
  if (options.signal || options[TURN] !== undefined || options[GUESS] || options[SKIPS_QUEUE]) return false;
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
