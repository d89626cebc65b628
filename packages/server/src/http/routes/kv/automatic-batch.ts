// Validates automatic batches, and runs their reads. When an application makes several calls at once, the client
// library may send them as one *automatic* batch. Each call must get the same result as if it had been sent alone.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { RequestOptions } from '../../../node/service/request.ts';
import { type BatchContext, performAll } from './batch-operations.ts';
import { type BatchOperationResult, failureResult } from './batch-results.ts';
import type { RequestedOperation } from './operations.ts';

/**
 * Unfinished reads are abandoned once some reads of their batch have finished, and no further read has finished for
 * this long.
 */
const STALLED_MS = 50;

/**
 * Rejects an automatic batch in two cases:
 * - The namespace is strong. Each write there needs its own id, so that it can be retried on its own.
 * - The batch only reads, and this region has no replica. A batch runs only a few reads at a time until it knows that
 *   the values are small, so it would take several round trips to another region.
 * @throws INVALID_BODY
 */
export function checkAutomaticBatch({ mode, placement }: Namespace, region: string, isReadOnly: boolean): void {
  if (mode === 'strong')
    throw invalidBody(
      'A batch with "automatic" needs an eventual namespace, but this one is strong. Nothing was done. Leave out "automatic", or send each operation as a separate request.',
    );
  if (isReadOnly && placement !== 'all' && !(Object.hasOwn(placement, region) && placement[region]))
    throw invalidBody(
      'In a batch, "automatic" reads need a replica in this region, but the namespace has none here. Send each read as a separate request.',
    );
}

/**
 * Runs a batch of reads, without letting a slow key delay the response for the others. A read that is abandoned (see
 * `STALLED_MS`) gets status 408, and the client retries it.
 */
export async function performReadsUntilStalled(
  batch: BatchContext,
  operations: readonly RequestedOperation[],
  options: RequestOptions,
): Promise<readonly BatchOperationResult[]> {
  const results = new Array<BatchOperationResult>(operations.length);
  const stalled = Promise.withResolvers<void>();
  let finishedAtLastCheck = 0;
  const timer = setInterval(() => {
    const finishedCount = results.filter(Boolean).length;
    if (finishedCount > 0 && finishedCount === finishedAtLastCheck) stalled.resolve();
    finishedAtLastCheck = finishedCount;
  }, STALLED_MS);
  await Promise.race([performAll(batch, operations, options, results), stalled.promise]).finally(() =>
    clearInterval(timer),
  );
  batch.reads.close();
  return operations.map(({ key }, at) => results[at] ?? failureResult(batch.http, timeoutError(key), options));
}

function timeoutError(key: string): MeridianError {
  return new MeridianError(
    'REQUEST_TIMEOUT',
    'This read was abandoned, because it took much longer than the other reads in its batch. Send it again.',
    {
      key,
    },
  );
}
