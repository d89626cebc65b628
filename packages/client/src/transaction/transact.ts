// Runs a transaction given as a list of operations, in a single request. A `Step` is an operation serialized to JSON.
// `refusal` creates the error for an invalid argument, and `problemOf` parses an error response.

import { operationText } from '../envelopes.ts';
import { adviceFor, problemOf } from '../errors.ts';
import { refusal } from '../given-options.ts';
import { checkedJson } from '../json-text.ts';
import { isRecord } from '../kinds.ts';
import type { BatchOperation } from '../types.ts';
import { outcomeUnknown } from './commits.ts';
import { newIdempotencyKey, type Step, type TransactionRequests } from './request.ts';
import type { Transacted, TransactionOperation, TransactOptions } from './types.ts';

const EXAMPLE = "`transact` takes an array of operations, such as `[{ op: 'get', key: 'a' }]`.";

/** See `MeridianClient.transact`. */
export async function transact(
  requests: TransactionRequests,
  operations: readonly (TransactionOperation | string)[],
  given: TransactOptions,
): Promise<Transacted> {
  if (!Array.isArray(operations as unknown))
    throw refusal('operations', `${EXAMPLE} For a function, use \`transaction\`.`);
  const steps = Array.from(operations, serializeOperation);
  const isWrite = steps.some((step) => step.isWrite);
  const options = { ...given, idempotencyKey: given.idempotencyKey ?? (isWrite ? newIdempotencyKey() : undefined) };
  given.signal?.throwIfAborted();
  const response = await requests.send(steps, options).catch((error: unknown) => {
    // An aborted write may have been applied, and a retry needs its idempotency key. If that key was generated here,
    // the abort reason is wrapped in an error that carries the key.
    const wouldLoseIdempotencyKey = given.signal?.aborted && options.idempotencyKey !== given.idempotencyKey && isWrite;
    throw wouldLoseIdempotencyKey ? outcomeUnknown(options.idempotencyKey as string, error) : error;
  });
  // `doubt` is set if the write may have been applied despite an error status. For example, a proxy may forward the
  // request and then respond with 503, which suggests that a retry is safe. Such an error becomes OUTCOME_UNKNOWN,
  // unless its retry advice already tells the caller to `check` the outcome first.
  if (response.doubt && adviceFor(response.status, problemOf(response).code) !== 'check')
    throw outcomeUnknown(options.idempotencyKey as string, problemOf(response));
  // Despite its name, `applied` also handles a rejection: it returns the results, or throws the response's error.
  return requests.applied(steps, response, options);
}

function serializeOperation(given: TransactionOperation | string, index: number): Step {
  const operation = typeof given === 'string' ? parseOperation(given) : given;
  if (!isRecord(operation)) throw refusal('operations', EXAMPLE);
  // An undefined `ifMatch` usually comes from a read that found nothing. JSON would drop it, and leave the operation unconditional.
  if ('ifMatch' in operation && operation.ifMatch === undefined)
    throw refusal(
      'ifMatch',
      `\`ifMatch\` of operations[${index}] is undefined, so it would have no condition. Nothing was written. Use \`ifNoneMatch: '*'\` if the key had no value, or leave \`ifMatch\` out.`,
    );
  // `checkedJson` validates an operation given as JSON text. `true` makes it reject a `key` that is not valid Unicode.
  return {
    text:
      typeof given === 'string' ? checkedJson('operations', given, true) : operationText(operation as BatchOperation),
    isWrite: operation.op !== 'get' && operation.op !== 'check',
  };
}

function parseOperation(text: string): TransactionOperation | undefined {
  try {
    return JSON.parse(text) as TransactionOperation;
  } catch {
    return undefined;
  }
}
