// Gives an imported key its concurrent values, with ordinary puts, so that an import needs only the permission to write.

import type { BatchResult } from '@meridian/client/api/types';
import type { ImportRow } from './row.ts';

const STRONG_NAMESPACE: BatchResult = {
  status: 409,
  code: 'SIBLINGS_IN_STRONG_NAMESPACE',
  detail:
    'A strong namespace holds one value per key, so only the first of the "siblings" was written. Merge them into "value", and remove "siblings".',
};

type Send = (operations: readonly string[]) => Promise<readonly BatchResult[]>;

/** Yields a row's remaining operations, is given the result of each, and returns the result of the whole row. */
type RowSteps = Generator<string, BatchResult, BatchResult>;

/**
 * Writes each row's first live value with `sendFirst`, and its other values with `send`, which must keep concurrent values. Returns the result of each whole
 * row. A batch has one value per row, because all values of a key may exceed its size. After a failure, a whole row can
 * be sent again.
 */
export async function sendSiblings(
  rows: readonly ImportRow[],
  sendFirst: Send,
  send: Send,
): Promise<readonly BatchResult[]> {
  const results = [...(await sendFirst(rows.map((row) => row.operation)))];
  let unfinished: { at: number; steps: RowSteps }[] = [];
  for (const [at, row] of rows.entries()) {
    let { operation, siblings = [] } = row;
    while (results[at]?.reason === 'expired' && siblings.length > 0) {
      [operation = '', ...siblings] = siblings;
      results[at] = (await sendFirst([operation]))[0] as BatchResult;
    }
    if (siblings.length > 0)
      unfinished.push({ at, steps: stepsOf([operation, ...siblings], results[at] as BatchResult) });
  }
  for (;;) {
    const round = unfinished.flatMap(({ at, steps }) => {
      const step = steps.next(results[at] as BatchResult);
      if (!step.done) return { at, steps, operation: step.value };
      results[at] = step.value;
      return [];
    });
    if (round.length === 0) return results;
    const roundResults = await send(round.map(({ operation }) => operation));
    for (const [index, { at }] of round.entries()) results[at] = roundResults[index] as BatchResult;
    unfinished = round;
  }
}

/**
 * The first put has replaced whatever the key held. Each value is now written with its context, so they all replace
 * that put, and not each other. The winner is written last, because the latest value wins.
 */
function* stepsOf(operations: readonly string[], first: BatchResult): RowSteps {
  if (first.status >= 400) return first;
  if (first.version !== undefined) return STRONG_NAMESPACE;
  for (const operation of operations.toReversed()) {
    const put = `"context":${JSON.stringify(first.context)},${operation.slice(1)}`;
    let result = yield `{${put}`;
    // The first put expires, this value does not, and the namespace has no default TTL.
    if (result.reason === 'expiry-required') result = yield `{"ttl":null,${put}`;
    if (result.status >= 400 && result.reason !== 'expired') return result;
  }
  return first;
}
