// Gives an imported key its concurrent values, with ordinary puts, so that an import needs only the permission to write.

import type { BatchResult } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import type { ImportRow } from './row.ts';

const STRONG_NAMESPACE: BatchResult = {
  status: 409,
  code: 'SIBLINGS_IN_STRONG_NAMESPACE',
  detail:
    'A strong namespace holds one value per key, so only the first of the "siblings" was written. Merge them into "value", and remove "siblings".',
};

/**
 * Completes a row whose first put had this result, and returns the result of the whole row. That put replaced whatever
 * the key held. Each value is now written with its context, so they all replace that put, and not each other. The winner
 * is written last, because the latest value wins. After a failure, the whole row can be sent again.
 */
export async function sendSiblings(client: MeridianClient, row: ImportRow, first: BatchResult): Promise<BatchResult> {
  const [next, ...others] = row.siblings ?? [];
  if (next === undefined) return first;
  if (first.reason === 'expired')
    return sendSiblings(client, { ...row, operation: next, siblings: others }, await send(client, next));
  if (first.status >= 400) return first;
  if (first.version !== undefined) return STRONG_NAMESPACE;
  for (const operation of [row.operation, next, ...others].toReversed()) {
    // One request per value, because together they may exceed the size of a batch.
    const result = await send(client, `{"context":${JSON.stringify(first.context)},${operation.slice(1)}`);
    if (result.status >= 400 && result.reason !== 'expired') return result;
  }
  return first;
}

async function send(client: MeridianClient, operation: string): Promise<BatchResult> {
  const [result = { status: 500 }] = await client.batchTexts([operation]);
  return result;
}
