import type { HttpAnswer } from './connection.ts';
import { foreign, MeridianRequestError } from './errors.ts';
import { type Json, jsonArray, jsonObject } from './json-text.ts';
import type { RequestOptions } from './options.ts';
import { JSON_BODY, type Requests, type SafeRequest } from './requests.ts';
import { mayBeApplied, outcomeOfCode } from './retries.ts';
import type { BatchOperation, BatchResult } from './types.ts';
import { withText } from './values.ts';

/** How long a batch's operations may be queued before their own timeout starts. */
export const BATCH_WAIT_MS = 30_000;

interface IndexedOperation extends Pick<BatchOperation, 'op' | 'key'> {
  readonly at: number;
}

/**
 * Sends a batch of operations, given as JSON texts, and retries on the next node any that a node could not serve. Once a node
 * has responded, only an abort fails the call: any other error would hide which operations were applied.
 */
export async function sendBatch(
  requests: Requests,
  request: Pick<SafeRequest, 'path' | 'query' | 'repeated'>,
  operations: readonly Json[],
  options: RequestOptions,
): Promise<readonly BatchResult[]> {
  const beginsUntilMs = performance.now() + BATCH_WAIT_MS;
  let among: readonly string[] | undefined;
  const onServed = (untried: readonly string[]): void => {
    among = untried;
  };
  // A node rejects an invalid session per operation. Its response carries a session token if any operation ran.
  const rejectsSession = (response: HttpAnswer): boolean => {
    if (response.status !== 200 || response.headers.has('meridian-session')) return false;
    const results = requests.listIn<BatchResult>(requests.json(response), 'results');
    const isUndone = results.every(({ status }) => Number(status) >= 400 && Number(status) < 500);
    return isUndone && results.some(({ code }) => code === 'INVALID_SESSION');
  };
  const send = async (texts: readonly Json[], waitMs: number): Promise<BatchResult[]> => {
    const body = jsonObject({ operations: jsonArray(texts) });
    const response = await requests.send(
      { ...request, method: 'POST', headers: JSON_BODY, body, waitMs, among, onServed, refusesSession: rejectsSession },
      options,
    );
    return requests.listIn<BatchResult>(requests.json(response), 'results').map(withText);
  };
  const results = await send(operations, BATCH_WAIT_MS);
  while (among?.length && performance.now() < beginsUntilMs) {
    const left = repeatable(operations, results);
    if (left.length === 0) break;
    try {
      const next = await send(
        left.map(({ at }) => operations[at] as Json),
        beginsUntilMs - performance.now(),
      );
      if (next.length !== left.length) throw foreign(requests.connection.endpoint);
      for (const [index, { at }] of left.entries()) results[at] = next[index] as BatchResult;
    } catch (error) {
      options.signal?.throwIfAborted();
      // This call swallows the error, so the next call must report it.
      if (error instanceof MeridianRequestError && error.code === 'INVALID_SESSION')
        requests.session.isEndUntold = true;
      const isUnreadable = error instanceof MeridianRequestError && error.status < 300;
      if (isUnreadable || mayBeApplied(error))
        for (const { at, op, key } of left) if (op !== 'get') results[at] = inDoubt(key);
      break;
    }
  }
  return results;
}

/**
 * The operations that are safe to retry. Operations on a key run in order, so an operation is retried
 * only together with all later operations on its key.
 */
function repeatable(operations: readonly string[], results: readonly BatchResult[]): readonly IndexedOperation[] {
  const outcomes = results.map(({ status, code = '' }) => (Number(status) < 500 ? 'decided' : outcomeOfCode(code)));
  if (results.length !== operations.length || outcomes.every((outcome) => outcome === 'decided')) return [];
  const settledKeys = new Set<string>();
  const left: IndexedOperation[] = [];
  for (let at = operations.length - 1; at >= 0; at--) {
    const { op, key } = JSON.parse(operations[at] as string) as BatchOperation;
    const isHarmless = outcomes[at] === 'not-applied' || (outcomes[at] === 'unknown' && op === 'get');
    if (isHarmless && !settledKeys.has(key)) left.push({ at, op, key });
    else settledKeys.add(key);
  }
  return left.reverse();
}

function inDoubt(key: string): BatchResult {
  const detail = 'The operation was forwarded to another node, whose response was lost. It may have been applied.';
  return { status: 504, code: 'OUTCOME_UNKNOWN', detail, key };
}
